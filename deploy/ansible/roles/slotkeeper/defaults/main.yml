---
# Required: the path of the .deb on the control node.
slotkeeper_package: ''

# Required: the contents of /etc/slotkeeper/slotkeeper.yml. `name` defaults to the host's name in the inventory.
slotkeeper_config: {}

# Slots to declare, by name. A slot that is set to null is removed; one that is left out stays as it is.
slotkeeper_slots: {}

# Other settings of the cluster configuration, which are merged into it in the same way.
slotkeeper_cluster_config: {}

# How many times a member is polled, two seconds apart, after its agent was started or upgraded.
slotkeeper_retries: 150
