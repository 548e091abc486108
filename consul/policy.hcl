# Consul ACL rules for the agents of one cluster. `slotkeeper policy agent` prints them for your scope.

# The cluster's keys.
key_prefix "service/demo/" {
  policy = "write"
}

# Each agent has a node for its session. Write access to a node's sessions allows destroying all of them.
node_prefix "slotkeeper:demo:" {
  policy = "write"
}
session_prefix "slotkeeper:demo:" {
  policy = "write"
}

# The service that routes clients to the servers.
service "demo" {
  policy = "write"
}

# The service whose check reports the cluster's health.
service "demo-slots" {
  policy = "write"
}
