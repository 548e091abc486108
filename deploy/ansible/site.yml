---
- name: Run slotkeeper on the PostgreSQL hosts of one cluster
  hosts: slotkeeper
  become: true
  gather_facts: false
  roles:
    - slotkeeper
