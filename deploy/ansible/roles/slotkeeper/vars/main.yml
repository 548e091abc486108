---
_slotkeeper_variables:
  - slotkeeper_package
  - slotkeeper_config
  - slotkeeper_slots
  - slotkeeper_cluster_config
  - slotkeeper_retries
_slotkeeper_deb: /var/cache/slotkeeper.deb
_slotkeeper_settings: "{{ {'name': inventory_hostname} | combine(slotkeeper_config) }}"
_slotkeeper_running_states: [running, streaming]
