-- On the subscriber. The slot is declared with slotkeeper edit-config, so it is on the standbys before a failover.
CREATE SUBSCRIPTION orders
  CONNECTION 'host=node1,node2,node3 port=5432 dbname=shop user=repl target_session_attrs=read-write connect_timeout=3 tcp_user_timeout=5000 keepalives_idle=2 keepalives_interval=1'
  PUBLICATION orders
  WITH (create_slot = false, slot_name = 'orders');

-- The delay before a reconnect is 5 s by default.
ALTER SYSTEM SET wal_retrieve_retry_interval = '1s';
SELECT pg_reload_conf();
