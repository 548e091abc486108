#!/bin/sh
# Appends every change to orders.out, and goes on after a failover.
while true; do
  pg_recvlogical --start --no-loop --slot=orders --file=orders.out --status-interval=1 --fsync-interval=1 \
    --dbname='host=node1,node2,node3 port=5432 dbname=shop user=repl target_session_attrs=read-write connect_timeout=3 tcp_user_timeout=5000 keepalives_idle=2 keepalives_interval=1'
  sleep 1
done
