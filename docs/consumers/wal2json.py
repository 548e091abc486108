#!/usr/bin/env python3
"""Prints every change of a wal2json slot, and resumes after a failover."""

import sys
import time

import psycopg2
from psycopg2.extras import LogicalReplicationConnection

PRIMARY = "host=node1,node2,node3 port=5432 dbname=shop user=repl target_session_attrs=read-write connect_timeout=3 tcp_user_timeout=5000 keepalives_idle=2 keepalives_interval=1"


def store(message):
    print(message.payload, flush=True)
    # Confirmed changes are never sent again, so store them first.
    message.cursor.send_feedback(flush_lsn=message.data_start)


while True:
    try:
        connection = psycopg2.connect(PRIMARY, connection_factory=LogicalReplicationConnection)
        cursor = connection.cursor()
        cursor.start_replication(slot_name="orders", decode=True, options={"format-version": "2"})
        cursor.consume_stream(store)
    except psycopg2.Error as error:
        print(error, file=sys.stderr)
    time.sleep(1)
