# The minimum permissions for the token of a slotkeeper agent. Replace the namespace "service" and the scope "demo" with yours.
#
#   consul acl policy create -name slotkeeper-demo -rules @policy.hcl
#   consul acl token create -description "slotkeeper, scope demo" -policy-name slotkeeper-demo

# All keys that slotkeeper reads and writes. KEYS.md describes them.
key_prefix "service/demo/" {
  policy = "write"
}

# The session that the leader key and the member key are bound to. Write access to a node's sessions allows destroying
# all of them, so each agent has its own node, slotkeeper-<scope>-<member>.
node_prefix "slotkeeper-demo-" {
  policy = "write"
}
session_prefix "slotkeeper-demo-" {
  policy = "write"
}

# Only with `consul.checks` in slotkeeper's configuration: such a session belongs to the node of the Consul agent on the host.
# session "that-host" {
#   policy = "write"
# }

# The service that the agent registers, with its checks. Not needed with register_service: false.
service "demo" {
  policy = "write"
}

# The service whose status is the health of the slots. Beside Patroni it is the only one that the agent registers. In the other
# modes the agent works without it, and `slotkeeper doctor` warns.
service "demo-slots" {
  policy = "write"
}
