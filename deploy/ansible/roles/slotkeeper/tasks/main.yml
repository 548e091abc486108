---
- name: Stop on every host as soon as one fails
  any_errors_fatal: true
  block:
    - name: Check the variables
      ansible.builtin.import_tasks: variables.yml

    - name: Install or upgrade the package
      ansible.builtin.import_tasks: package.yml

    # In check mode the program may still be missing.
    - name: Configure and start the agent
      ansible.builtin.import_tasks: agent.yml
      when: _slotkeeper_host.installed or not ansible_check_mode

    - name: Declare slots
      ansible.builtin.import_tasks: cluster.yml
      when:
        - not ansible_check_mode
        - slotkeeper_slots | length > 0 or slotkeeper_cluster_config | length > 0
