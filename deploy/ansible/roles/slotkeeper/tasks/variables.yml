---
# No message here shows a value that may be secret.
- name: Refuse unknown variables
  vars:
    unknown: "{{ query('ansible.builtin.varnames', '^slotkeeper_') | difference(_slotkeeper_variables) }}"
  ansible.builtin.assert:
    that: unknown | length == 0
    fail_msg: "Unknown variable {{ unknown | join(', ') }}; the role has {{ _slotkeeper_variables | join(', ') }}"
    quiet: true

- name: Check slotkeeper_package
  ansible.builtin.assert:
    that: slotkeeper_package is string and slotkeeper_package.endswith('.deb') and slotkeeper_package is file
    fail_msg: slotkeeper_package must be the path of a .deb file on the control node, not "{{ slotkeeper_package }}"
    quiet: true

# Ansible's own error about an undefined variable would quote the whole mapping, with its passwords.
- name: Check that the mappings can be evaluated
  block:
    - name: Evaluate the mappings
      ansible.builtin.assert:
        that: '[slotkeeper_config, slotkeeper_cluster_config, slotkeeper_slots] | to_json | length > 0'
      no_log: true
  rescue:
    - name: Refuse an undefined variable
      vars:
        missing: "{{ ansible_failed_result.msg | default('') | regex_findall('([A-Za-z0-9_]+). is undefined') | unique }}"
      ansible.builtin.fail:
        msg: >-
          slotkeeper_config, slotkeeper_cluster_config or slotkeeper_slots has an invalid template
          {{- ': ' ~ missing | join(', ') ~ ' is undefined' if missing else '' }}

- name: Check slotkeeper_config
  ansible.builtin.assert:
    that: slotkeeper_config is mapping and slotkeeper_config.scope | default(none) is string
    fail_msg: slotkeeper_config must be a mapping with the agent's settings, including scope
    quiet: true

- name: Check slotkeeper_slots
  ansible.builtin.assert:
    that: slotkeeper_slots is mapping and slotkeeper_slots.values() | reject('mapping') | reject('none') | list == []
    fail_msg: slotkeeper_slots must map the name of each slot to its settings, or to null
    quiet: true

- name: Check slotkeeper_cluster_config
  ansible.builtin.assert:
    that: slotkeeper_cluster_config is mapping and 'slots' not in slotkeeper_cluster_config
    fail_msg: slotkeeper_cluster_config must be a mapping without the key slots; declare those in slotkeeper_slots
    quiet: true

- name: Check slotkeeper_retries
  ansible.builtin.assert:
    that: slotkeeper_retries | string is match('[1-9][0-9]*$')
    fail_msg: slotkeeper_retries must be a positive integer, not "{{ slotkeeper_retries }}"
    quiet: true

- name: Note the member of each host
  ansible.builtin.set_fact:
    _slotkeeper_member: '{{ _slotkeeper_settings.name }}'
    _slotkeeper_cluster: >-
      {{ [slotkeeper_config.scope, slotkeeper_config.namespace | default('service'), slotkeeper_slots, slotkeeper_cluster_config]
      | to_json(sort_keys=true) | hash('sha256') }}

- name: Check that the hosts are the members of one cluster
  vars:
    members: "{{ ansible_play_batch | map('extract', hostvars, '_slotkeeper_member') | list }}"
    clusters: "{{ ansible_play_batch | map('extract', hostvars, '_slotkeeper_cluster') | list }}"
  ansible.builtin.assert:
    that: members | unique | length == members | length and clusters | unique | length == 1
    fail_msg: >-
      The hosts of a play need different member names, and the same scope, namespace, slotkeeper_slots and
      slotkeeper_cluster_config
    quiet: true

- name: Check that the play has all its hosts
  ansible.builtin.assert:
    that: ansible_play_batch | length == ansible_play_hosts_all | length
    fail_msg: >-
      The role orders the hosts itself, so the play must not use serial. To leave out a failed host, use --limit
    quiet: true
