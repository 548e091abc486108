# What the three members have in common; docker-compose.yml gives each its name and addresses as environment variables.
# No passwords are set. Use this only for a trial.
scope: demo
ha: manage
bootstrap:
  dcs:
    # Every acknowledged commit is on a second server.
    synchronous_mode: true
    slots:
      ticks: { type: logical, database: postgres, plugin: test_decoding }
    postgresql:
      use_pg_rewind: true
      parameters:
        wal_level: logical
  initdb: [data-checksums]
consul:
  service_check_interval: 2s
restapi:
  listen: 0.0.0.0:8008
postgresql:
  listen: 0.0.0.0:5432
  data_dir: /var/lib/postgresql/main
  authentication:
    superuser: { username: postgres }
    replication: { username: postgres }
  pg_hba:
    - local all all trust
    - host all all all trust
    - host replication all all trust
