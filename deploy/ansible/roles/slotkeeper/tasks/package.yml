---
- name: Copy the package
  ansible.builtin.copy:
    src: '{{ slotkeeper_package }}'
    dest: '{{ _slotkeeper_deb }}'
    mode: '0644'
  diff: false

- name: Read the versions, and whether the agent runs
  ansible.builtin.shell: |
    installed=$(dpkg-query --show --showformat '${db:Status-Status} ${Version}' slotkeeper)
    case $installed in installed\ *) echo "${installed#* }" ;; *) echo none ;; esac
    dpkg-deb --field {{ _slotkeeper_deb }} Version || echo unknown
    systemctl show --value --property ActiveState slotkeeper
  register: _slotkeeper_found
  changed_when: false
  check_mode: false

- name: Note what was found
  ansible.builtin.set_fact:
    _slotkeeper_host:
      installed: "{{ _slotkeeper_found.stdout_lines[0] != 'none' }}"
      outdated: '{{ _slotkeeper_found.stdout_lines[0] != _slotkeeper_found.stdout_lines[1] and not ansible_check_mode }}'
      running: "{{ _slotkeeper_found.stdout_lines[2] not in ['inactive', 'failed'] }}"

- name: Install the package where no agent runs
  ansible.builtin.apt:
    deb: '{{ _slotkeeper_deb }}'
    allow_downgrade: true
  when: _slotkeeper_host.outdated and not _slotkeeper_host.running

- name: Find the leader
  ansible.builtin.command: slotkeeper list --json
  register: _slotkeeper_list
  changed_when: false
  when: _slotkeeper_host.outdated and _slotkeeper_host.running

- name: Note the place of each host in an upgrade
  ansible.builtin.set_fact:
    _slotkeeper_place: >-
      {{ 'none' if not (_slotkeeper_host.outdated and _slotkeeper_host.running)
      else 'last' if _slotkeeper_member in (_slotkeeper_list.stdout | from_json).members
      | selectattr('role', 'search', 'leader') | map(attribute='name') else 'first' }}

# Every host includes the file for each turn, and skips the turns of the others. That keeps them in this order.
- name: Upgrade running agents one at a time, the leader's last
  ansible.builtin.include_tasks: upgrade.yml
  loop: >-
    {{ ansible_play_batch | zip(ansible_play_batch | map('extract', hostvars, '_slotkeeper_place'))
    | rejectattr('1', 'eq', 'none') | sort(attribute='1') | map('first') | list }}
  loop_control:
    loop_var: _slotkeeper_turn
