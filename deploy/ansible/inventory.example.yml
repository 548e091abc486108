---
# Three hosts with Debian's cluster 15/main and streaming replication, which slotkeeper takes over.
slotkeeper:
  hosts:
    node1:
    node2:
    node3:
  vars:
    slotkeeper_package: '{{ playbook_dir }}/../../packages/slotkeeper_0.5.0_amd64.deb'
    slotkeeper_config:
      scope: shop
      ha: manage
      consul:
        host: 127.0.0.1:8500
      restapi:
        listen: 0.0.0.0:8008
        connect_address: '{{ inventory_hostname }}:8008'
        authentication:
          username: operator
          password: '{{ vault_rest_password }}'
      postgresql:
        listen: 0.0.0.0:5432
        connect_address: '{{ inventory_hostname }}:5432'
        data_dir: /var/lib/postgresql/15/main
        config_dir: /etc/postgresql/15/main
        bin_dir: /usr/lib/postgresql/15/bin
        use_unix_socket: true
        authentication:
          superuser:
            username: postgres
            password: '{{ vault_superuser_password }}'
          replication:
            username: repl
            password: '{{ vault_replication_password }}'
    slotkeeper_cluster_config:
      synchronous_mode: true
    slotkeeper_slots:
      orders:
        type: logical
        database: shop
        plugin: pgoutput
        publications: [orders]
