---
- name: Change the cluster configuration on one host
  when: inventory_hostname == ansible_play_batch | first
  block:
    # With --quiet it prints no difference, which could show a secret, and nothing at all if there is no change.
    - name: Merge the slots and settings into the cluster configuration
      vars:
        slots: "{{ {'slots': slotkeeper_slots} if slotkeeper_slots else {} }}"
        # Patroni itself copies the slots under the top-level key.
        declared: "{{ {'failover_slots': slots} if slots and slotkeeper_config.ha | default('') == 'beside' else slots }}"
      ansible.builtin.command:
        cmd: slotkeeper edit-config --force --quiet --apply -
        stdin: '{{ slotkeeper_cluster_config | combine(declared, recursive=true) | to_json }}'
      register: _slotkeeper_edit
      changed_when: _slotkeeper_edit.stdout | default('') != ''
      failed_when: false
      no_log: true

    - name: Refuse an invalid cluster configuration
      ansible.builtin.assert:
        that: _slotkeeper_edit.rc == 0
        fail_msg: 'slotkeeper_slots and slotkeeper_cluster_config were not applied: {{ _slotkeeper_edit.stderr }}'
        quiet: true
