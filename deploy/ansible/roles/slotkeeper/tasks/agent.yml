---
# Settings go through standard input, so that no process list shows them. slotkeeper's own messages omit secret values.
- name: Validate the settings
  ansible.builtin.command:
    cmd: slotkeeper plan /dev/stdin
    stdin: '{{ _slotkeeper_settings | to_json }}'
  register: _slotkeeper_plan
  changed_when: false
  failed_when: false
  check_mode: false
  no_log: true

- name: Refuse invalid settings
  ansible.builtin.assert:
    # Other failures, such as an unreachable Consul, say nothing about the settings.
    that: _slotkeeper_plan.rc != 3
    fail_msg: "{{ _slotkeeper_plan.stderr | replace('/dev/stdin', 'slotkeeper_config') }}"
    quiet: true

- name: Write the agent's file
  ansible.builtin.copy:
    content: "# Written by Ansible.\n{{ _slotkeeper_settings | to_json | from_json | to_nice_yaml(indent=2) }}"
    dest: /etc/slotkeeper/slotkeeper.yml
    owner: root
    group: postgres
    mode: '0640'
  diff: false
  no_log: true
  notify: Reload slotkeeper

# A later failure would otherwise lose the reload, and the next run would find the file unchanged.
- name: Reload now
  ansible.builtin.meta: flush_handlers

- name: Start the agent
  ansible.builtin.systemd:
    name: slotkeeper
    enabled: true
    state: started

- name: Wait until the new member runs
  ansible.builtin.command: slotkeeper list --json
  register: _slotkeeper_started
  changed_when: false
  until:
    - _slotkeeper_started.rc == 0
    - >-
      (_slotkeeper_started.stdout | from_json).members | selectattr('name', 'eq', _slotkeeper_member)
      | selectattr('state', 'in', _slotkeeper_running_states) | list != []
  retries: '{{ slotkeeper_retries }}'
  delay: 2
  when: not _slotkeeper_host.running and not ansible_check_mode
