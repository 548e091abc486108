---
galaxy_info:
  role_name: slotkeeper
  namespace: slotkeeper
  author: The slotkeeper authors
  description: Installs, configures and upgrades slotkeeper, and declares slots
  license: MIT
  min_ansible_version: '2.14'
  platforms:
    - name: Debian
      versions: [all]
dependencies: []
