#!/bin/sh
# Appends the changes of the pgoutput slot "orders" to orders.out, and resumes after a failover.
# It needs the publication "orders", and writes pgoutput's binary messages.
# For text, declare the slot with the plugin test_decoding and delete the line with --option.
while true; do
  pg_recvlogical --start --no-loop --slot=orders --file=orders.out --status-interval=1 --fsync-interval=1 \
    --option=proto_version=1 --option=publication_names=orders \
    --dbname='host=node1,node2,node3 port=5432 dbname=shop user=repl target_session_attrs=read-write connect_timeout=3 tcp_user_timeout=5000 keepalives_idle=2 keepalives_interval=1'
  sleep 1
done
