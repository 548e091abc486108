# The Consul client agent on each PostgreSQL host, as far as slotkeeper cares. slotkeeper talks to this agent, not to a
# Consul server: servers come and go, and this one finds those that are there.

datacenter = "dc1"
data_dir   = "/opt/consul"
retry_join = ["consul-server-1", "consul-server-2", "consul-server-3"]

# slotkeeper is on the same host.
client_addr = "127.0.0.1"

# By default a client agent that is stopped takes four seconds to leave its cluster, and its host's services go from DNS. A
# restart (an upgrade of Consul) has to be over before the lease is, which is a quarter of `ttl`: this makes it one second.
leave_on_terminate = false

acl {
  enabled        = true
  default_policy = "deny"

  # Tokens set by `consul acl set-agent-token` survive a restart of the agent.
  enable_token_persistence = true
}

# On the servers only. Consul refuses session TTLs below this and expires a session after up to twice its TTL. slotkeeper
# asks for half of `ttl`: with Consul's default of 10 s a `ttl` below 20 is clamped to that, with one warning.
# session_ttl_min = "5s"

# On the servers only. With Consul's default of 5, an election takes up to 20 s, and no failover is possible meanwhile.
# performance {
#   raft_multiplier = 1
# }

limits {
  # Each slotkeeper agent holds one blocking read; Consul's default of 200 connections a client is ample.
  http_max_conns_per_client = 200
}
