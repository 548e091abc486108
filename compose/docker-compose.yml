# A trial cluster: three members (PostgreSQL and its agent), Consul, HAProxy, Prometheus, a client that writes and a
# consumer of a logical slot. See README.md. Nothing has a password, so ports are published on 127.0.0.1 only.

x-consul: &consul
  image: ${CONSUL_IMAGE:-hashicorp/consul:1.20}
  restart: unless-stopped

# By default a server that was stopped for a week refuses to start. The image turns this variable into a configuration file.
# The setting is not in consul-server.hcl because the tests also run that file on Consul 1.8.7, which refuses it.
x-consul-server: &consul-server
  <<: *consul
  environment:
    CONSUL_LOCAL_CONFIG: '{"server_rejoin_age_max": "87600h"}'

# No common `image`: building one name several times at once is an error in newer versions of Docker. All layers are shared.
x-built: &built
  build:
    context: ..
    dockerfile: compose/Dockerfile
    args: [NODE_IMAGE, POSTGRES_IMAGE]
  restart: unless-stopped
  init: true

x-member: &member
  <<: *built
  stop_grace_period: 60s

x-primary: &primary
  PGHOST: haproxy
  PGPORT: '5000'
  PGUSER: postgres
  PGCONNECT_TIMEOUT: '5'

services:
  consul1:
    <<: *consul-server
    command: agent -node=consul1
    volumes: ['./consul-server.hcl:/consul/config/server.hcl:ro', 'consul1:/consul/data']
    ports: ['127.0.0.1:${CONSUL_UI_PORT:-8500}:8500']
  consul2:
    <<: *consul-server
    command: agent -node=consul2
    volumes: ['./consul-server.hcl:/consul/config/server.hcl:ro', 'consul2:/consul/data']
  consul3:
    <<: *consul-server
    command: agent -node=consul3
    volumes: ['./consul-server.hcl:/consul/config/server.hcl:ro', 'consul3:/consul/data']

  # Not in the network namespace of their members: such a namespace is gone when a member's container starts again.
  consul-node1:
    <<: *consul
    command: agent -node=node1
    volumes: ['./consul-client.hcl:/consul/config/client.hcl:ro', 'consul-node1:/consul/data']
    depends_on: [consul1, consul2, consul3]
  consul-node2:
    <<: *consul
    command: agent -node=node2
    volumes: ['./consul-client.hcl:/consul/config/client.hcl:ro', 'consul-node2:/consul/data']
    depends_on: [consul1, consul2, consul3]
  consul-node3:
    <<: *consul
    command: agent -node=node3
    volumes: ['./consul-client.hcl:/consul/config/client.hcl:ro', 'consul-node3:/consul/data']
    depends_on: [consul1, consul2, consul3]

  # `depends_on` also orders the shutdown: an agent needs Consul to release its keys.
  node1:
    <<: *member
    hostname: node1
    environment:
      PATRONI_NAME: node1
      PATRONI_CONSUL_HOST: consul-node1:8500
      PATRONI_POSTGRESQL_CONNECT_ADDRESS: node1:5432
      PATRONI_RESTAPI_CONNECT_ADDRESS: node1:8008
    volumes: ['./slotkeeper.yml:/etc/slotkeeper.yml:ro', 'node1:/var/lib/postgresql']
    depends_on: [consul-node1]
  node2:
    <<: *member
    hostname: node2
    environment:
      PATRONI_NAME: node2
      PATRONI_CONSUL_HOST: consul-node2:8500
      PATRONI_POSTGRESQL_CONNECT_ADDRESS: node2:5432
      PATRONI_RESTAPI_CONNECT_ADDRESS: node2:8008
    volumes: ['./slotkeeper.yml:/etc/slotkeeper.yml:ro', 'node2:/var/lib/postgresql']
    depends_on: [consul-node2]
  node3:
    <<: *member
    hostname: node3
    environment:
      PATRONI_NAME: node3
      PATRONI_CONSUL_HOST: consul-node3:8500
      PATRONI_POSTGRESQL_CONNECT_ADDRESS: node3:5432
      PATRONI_RESTAPI_CONNECT_ADDRESS: node3:8008
    volumes: ['./slotkeeper.yml:/etc/slotkeeper.yml:ro', 'node3:/var/lib/postgresql']
    depends_on: [consul-node3]

  haproxy:
    image: ${HAPROXY_IMAGE:-haproxy:2.8}
    restart: unless-stopped
    volumes: ['./haproxy.cfg:/usr/local/etc/haproxy/haproxy.cfg:ro']
    ports:
      - '127.0.0.1:${PRIMARY_PORT:-5000}:5000'
      - '127.0.0.1:${STANDBY_PORT:-5001}:5001'
      - '127.0.0.1:${PAGE_PORT:-8008}:8008'
    depends_on: [node1, node2, node3]
  prometheus:
    image: ${PROMETHEUS_IMAGE:-prom/prometheus:v2.53.0}
    restart: unless-stopped
    volumes: ['./prometheus.yml:/etc/prometheus/prometheus.yml:ro']
    ports: ['127.0.0.1:${PROMETHEUS_PORT:-9090}:9090']

  # Also the place to run slotkeeper's commands, whichever member is down.
  client:
    <<: *built
    entrypoint: [client]
    environment:
      <<: *primary
      PATRONI_CONSUL_HOST: consul1:8500
    volumes: ['./slotkeeper.yml:/etc/slotkeeper.yml:ro']
    depends_on: [haproxy]
  consumer:
    <<: *built
    entrypoint: [consumer]
    environment: *primary
    depends_on: [haproxy]

# Consul's data has the cluster configuration, and the identity of each node.
volumes:
  node1:
  node2:
  node3:
  consul1:
  consul2:
  consul3:
  consul-node1:
  consul-node2:
  consul-node3:
