# What the token of a slotkeeper agent needs, and no more. Written for namespace "service" and scope "demo": replace both.
#
#   consul acl policy create -name slotkeeper-demo -rules @policy.hcl
#   consul acl token create -description "slotkeeper, scope demo" -policy-name slotkeeper-demo

# Everything that slotkeeper reads and writes: KEYS.md says which key is for what.
key_prefix "service/demo/" {
  policy = "write"
}

# The session that the leader key and the member key are bound to. Sessions belong to nodes, and whoever may write those of a
# node may destroy every one of them: so the agents have nodes of their own, slotkeeper-<scope>-<member>.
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
