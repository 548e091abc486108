# Example configuration of the Consul client agent on each PostgreSQL host. slotkeeper connects to this agent, which finds
# the available Consul servers.

datacenter = "dc1"
data_dir   = "/opt/consul"
retry_join = ["consul-server-1", "consul-server-2", "consul-server-3"]

# slotkeeper is on the same host.
client_addr = "127.0.0.1"

# By default a stopped client agent takes several seconds to leave its cluster, and its host's services disappear from DNS.
# A restart, as in a Consul upgrade, must finish before slotkeeper's lease ends. This setting keeps it short.
leave_on_terminate = false

acl {
  enabled        = true
  default_policy = "deny"

  # Give this agent a token with write access to its own node. From Consul 1.15 on it removes services from the catalog with
  # no other token, so without one a stopped member stays in DNS. To keep the tokens out of this file, run
  # `consul acl set-agent-token agent TOKEN` instead.
  # tokens {
  #   agent = "from: consul acl token create -node-identity NODE:dc1"
  #
  #   # DNS queries carry no token. From Consul 1.17 on, set `dns` instead: `default` also applies to HTTP requests without one.
  #   default = "a token with the rules of: slotkeeper policy reader"
  # }

  # Tokens set by `consul acl set-agent-token` survive a restart of the agent.
  enable_token_persistence = true
}

# On the servers only. Consul refuses session TTLs below this and expires a session after up to twice its TTL. slotkeeper
# asks for half of `ttl`, or a third with `ha: manage`. If that is below the minimum (10 s by default), it uses the minimum and warns.
# session_ttl_min = "5s"

# On the servers only. With Consul's default of 5, an election takes up to 20 s, and no failover is possible meanwhile.
# performance {
#   raft_multiplier = 1
# }

# On the servers only, with their number. Otherwise a server that is cut off for a few seconds can be removed, and its host is then
# without Consul for up to a minute. This is read only when the datacenter is created; see docs/lease.md for an existing one.
# autopilot {
#   min_quorum = 3
# }

limits {
  # Each slotkeeper agent holds one blocking read; Consul's default of 200 connections per client is enough.
  http_max_conns_per_client = 200
}
