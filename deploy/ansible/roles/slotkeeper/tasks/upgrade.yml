---
- name: Upgrade {{ _slotkeeper_turn }}
  when: inventory_hostname == _slotkeeper_turn
  any_errors_fatal: true
  vars:
    members_before: '{{ (_slotkeeper_before.stdout | from_json).members }}'
    members_after: '{{ (_slotkeeper_after.stdout | from_json).members }}'
  block:
    - name: Wait until the cluster has a leader and every member runs
      ansible.builtin.command: slotkeeper list --json
      register: _slotkeeper_before
      changed_when: false
      until:
        - _slotkeeper_before.rc == 0
        - members_before | selectattr('role', 'search', 'leader') | list | length == 1
        - members_before | rejectattr('state', 'in', _slotkeeper_running_states) | list == []
      retries: '{{ slotkeeper_retries }}'
      delay: 2

    - name: Note the running agent
      ansible.builtin.systemd:
        name: slotkeeper
      register: _slotkeeper_former

    # The package replaces the agent, and leaves PostgreSQL running.
    - name: Install the package
      ansible.builtin.apt:
        deb: '{{ _slotkeeper_deb }}'
        allow_downgrade: true

    - name: Wait until a new agent has started
      ansible.builtin.systemd:
        name: slotkeeper
      register: _slotkeeper_unit
      until:
        - _slotkeeper_unit.status.ActiveState == 'active'
        - _slotkeeper_unit.status.MainPID != _slotkeeper_former.status.MainPID
      retries: '{{ slotkeeper_retries }}'
      delay: 2

    - name: Read the new version
      ansible.builtin.command: slotkeeper --version
      register: _slotkeeper_version
      changed_when: false

    - name: Wait until the member reports the new version, and as many ready slots as before
      vars:
        before: "{{ members_before | selectattr('name', 'eq', _slotkeeper_member) | map(attribute='slots.ready', default=0) | sum }}"
        after: "{{ members_after | selectattr('name', 'eq', _slotkeeper_member) | list }}"
      ansible.builtin.command: slotkeeper list --json
      register: _slotkeeper_after
      changed_when: false
      until:
        - _slotkeeper_after.rc == 0
        - after | selectattr('state', 'in', _slotkeeper_running_states) | list != []
        # Release 0.2.0 does not list versions.
        - after | map(attribute='agent_version', default=_slotkeeper_version.stdout) | list == [_slotkeeper_version.stdout]
        - after | map(attribute='slots.ready', default=0) | sum >= before | int
      retries: '{{ slotkeeper_retries }}'
      delay: 2

    - name: Check that the leader is the same
      ansible.builtin.assert:
        that: >-
          members_after | selectattr('role', 'search', 'leader') | map(attribute='name') | list
          == members_before | selectattr('role', 'search', 'leader') | map(attribute='name') | list
        fail_msg: The leader has changed during the upgrade. Check slotkeeper status, then run the play again
        quiet: true
