---
# Never a restart: with ha: manage that would stop PostgreSQL.
- name: Reload slotkeeper
  ansible.builtin.systemd:
    name: slotkeeper
    state: reloaded
  when: _slotkeeper_host.running
