# [[title]], with one node on each host
# Made by: [[command]][[risks]]
#
# Save this as [[name]].yml. The same command with --render inventory prints hosts.yml.
#
#   ansible-playbook -i hosts.yml [[name]].yml --tags plan       before maintenance, servers running
#   ansible-playbook -i hosts.yml [[name]].yml                   every step; can be run again after a failure
#   ansible-playbook -i hosts.yml [[name]].yml --tags rollback   back to [[from]], without losing an entry
#   ansible-playbook -i hosts.yml [[name]].yml --tags clean      days later: moves the old logs to the backups
#
<!-- window -->
# A step begins when the previous one has succeeded on every host. raftlog must be installed on the
# hosts and on this machine, which downloads each backup to compare the nodes.
<!-- rolling -->
# One server is stopped at a time, followers first. raftlog must be installed on the hosts.
<!-- both -->

- name: Copy the script to the hosts
  hosts: raft
  gather_facts: false
  any_errors_fatal: true
  tags: always
  tasks:
    - name: Create the directory for backups
      ansible.builtin.file:
        path: "{{ settings.BACKUPS }}"
        state: directory
        mode: "0700"
    - name: Copy the script
      ansible.builtin.copy:
        dest: "{{ script }}"
        mode: "0700"
        content: !unsafe |
[[script]]

<!-- window -->
- name: Convert the logs to [[to]]
<!-- rolling -->
- name: Plan the switch to [[to]]
<!-- both -->
  hosts: raft
  gather_facts: false
  any_errors_fatal: true
  environment: "{{ settings }}"
  tasks:
    - name: Check the settings, and list what the conversion loses
      ansible.builtin.command:
        argv: [sh, "{{ script }}", plan]
      register: planned
      changed_when: false
      # Exit code 3 is a warning.
      failed_when: planned.rc not in [0, 3]
      tags: plan
    - name: Show the notes of the plan
      ansible.builtin.debug:
        var: planned.stderr_lines
      tags: plan
<!-- window -->
    - name: Stop every server
      ansible.builtin.command:
        argv: [sh, "{{ script }}", freeze]
    - name: Back up the data directories
      ansible.builtin.command:
        argv: [sh, "{{ script }}", backup]
    - name: Compare the nodes
      block:
        - name: Find the backups
          ansible.builtin.find:
            paths: "{{ settings.BACKUPS }}"
            patterns: "*.tar.gz"
          register: backups
<!-- redb -->
        - name: Find the log in the data directory
          ansible.builtin.command:
            argv: [sh, "{{ script }}", where]
          register: where
          changed_when: false
<!-- all -->
        - name: Create a temporary directory on this machine
          ansible.builtin.tempfile:
            state: directory
          register: here
          delegate_to: localhost
          become: false
          run_once: true
        - name: Get the newest backup of each node
          ansible.builtin.fetch:
            src: "{{ (backups.files | sort(attribute='mtime') | last).path }}"
            dest: "{{ here.path }}/{{ inventory_hostname }}.tar.gz"
            flat: true
        - name: Unpack each backup
          ansible.builtin.command:
            argv:
              - raftlog
              - restore
              - --quiet
              - "{{ here.path }}/{{ inventory_hostname }}.tar.gz"
              - "{{ here.path }}/{{ inventory_hostname }}"
          register: unpacked
          failed_when: unpacked.rc not in [0, 3]
          delegate_to: localhost
          become: false
        - name: Compare the unpacked backups
          ansible.builtin.command:
<!-- redb -->
            argv: "{{ ['raftlog', 'compare'] + (ansible_play_hosts | zip(ansible_play_hosts | map('extract', hostvars, ['where', 'stdout'])) | map('join') | map('regex_replace', '^', here.path ~ '/') | list) }}"
<!-- others -->
            argv: "{{ ['raftlog', 'compare'] + (ansible_play_hosts | map('regex_replace', '^', here.path ~ '/') | list) }}"
<!-- all -->
          register: compared
          changed_when: false
          failed_when: compared.rc not in [0, 3]
          delegate_to: localhost
          become: false
          run_once: true
      always:
        - name: Remove the copies on this machine
          ansible.builtin.file:
            path: "{{ here.path }}"
            state: absent
          delegate_to: localhost
          become: false
          run_once: true
    - name: Convert the logs, and check the copies
      ansible.builtin.command:
        argv: [sh, "{{ script }}", convert]
    - name: Replace the old logs with the new ones
      ansible.builtin.command:
        argv: [sh, "{{ script }}", switch]

# Before a server starts, its configuration needs: [[needs]].
- name: Start the servers one at a time
  hosts: raft
  gather_facts: false
  serial: 1
  any_errors_fatal: true
  tasks:
    - name: Start the server, and wait for it to open its log
      block:
        - name: Start the server
          ansible.builtin.command:
            argv: [sh, "{{ script }}", start]
          environment: "{{ settings }}"
      rescue:
        # A server that does not find its log creates an empty one. Two such servers would elect a
        # leader and accept writes.
        - name: Stop all servers, because one did not open its log
          ansible.builtin.command:
            argv: [sh, "{{ hostvars[item].script }}", freeze]
          environment: "{{ hostvars[item].settings }}"
          delegate_to: "{{ item }}"
          loop: "{{ groups['raft'] }}"
          # On a node that has two logs, `freeze` stops the server and then fails. That failure is
          # ignored here.
          failed_when: false
        - name: Report the failure
          ansible.builtin.fail:
            msg: "{{ ansible_failed_result.stderr_lines | default([]) }} All servers are stopped.
              Run the playbook again, or roll back with --tags rollback."

- name: Check the health of every server
  hosts: raft
  gather_facts: false
  any_errors_fatal: true
  environment: "{{ settings }}"
  tasks:
    - name: Wait until the server is healthy
      ansible.builtin.command:
        argv: [sh, "{{ script }}", health]
      changed_when: false

- name: Roll back to [[from]]
  hosts: raft
  gather_facts: false
  any_errors_fatal: true
  environment: "{{ settings }}"
  tags: [never, rollback]
  tasks:
<!-- redb -->
    - name: Check the settings before a server is stopped
      ansible.builtin.command:
        argv: [sh, "{{ script }}", plan-back]
      changed_when: false
<!-- all -->
    - name: Stop every server
      ansible.builtin.command:
        argv: [sh, "{{ script }}", freeze]
    - name: Restore the old log, or convert the new one back
      ansible.builtin.command:
        argv: [sh, "{{ script }}", back]

# Before a server starts, its configuration needs: [[needs_old]].
- name: Start the servers on [[from]]
  hosts: raft
  gather_facts: false
  serial: 1
  any_errors_fatal: true
  environment: "{{ settings }}"
  tags: [never, rollback]
  tasks:
    - name: Start the server, and wait for it to open its log
      ansible.builtin.command:
        argv: [sh, "{{ script }}", start-old]

- name: Check the health of every server
  hosts: raft
  gather_facts: false
  any_errors_fatal: true
  environment: "{{ settings }}"
  tags: [never, rollback]
  tasks:
    - name: Wait until the server is healthy
      ansible.builtin.command:
        argv: [sh, "{{ script }}", health]
      changed_when: false

<!-- rolling -->

- name: Determine the order of the servers
  hosts: raft
  gather_facts: false
  any_errors_fatal: true
  environment: "{{ settings }}"
  tags: [roll, rollback]
  tasks:
    - name: Check whether the server is stopped, a follower, the leader or already switched
      ansible.builtin.command:
        argv: [sh, "{{ script }}", "rank{{ direction }}"]
      register: rank
      changed_when: false
    - name: Record the server's position in the order
      ansible.builtin.group_by:
        key: "raft_rank_{{ rank.stdout }}"
      changed_when: false

# Before a server starts, its configuration needs: [[needs]].
# In a rollback it needs: [[needs_old]].
- name: Change the log of one server at a time
  hosts: raft_rank_0:raft_rank_1:raft_rank_2:raft_rank_3
  gather_facts: false
  serial: 1
  any_errors_fatal: true
  tags: [roll, rollback]
  tasks:
    - name: Get the applied index of the other servers
      ansible.builtin.command:
        argv: [sh, "{{ hostvars[item].script }}", ready]
      environment: "{{ hostvars[item].settings }}"
      delegate_to: "{{ item }}"
      loop: "{{ groups['raft'] | difference([inventory_hostname]) }}"
      register: asked
      changed_when: false
      when: rank.stdout != '0'
    - name: Wait until each server has caught up
      ansible.builtin.command:
        argv: [sh, "{{ hostvars[item].script }}", ready]
      environment: "{{ hostvars[item].settings | combine({'INDEX': asked.results | map(attribute='stdout') | map('int') | max}) }}"
      delegate_to: "{{ item }}"
      loop: "{{ groups['raft'] | difference([inventory_hostname]) }}"
      changed_when: false
      when: rank.stdout != '0'
    - name: Stop the server, switch its log, and start it again
      ansible.builtin.command:
        argv: [sh, "{{ script }}", "turn{{ direction }}"]
      environment: "{{ settings }}"

- name: Check the whole cluster
  hosts: raft[0]
  gather_facts: false
  tags: [roll, rollback]
  tasks:
    - name: Get the applied index of each server
      ansible.builtin.command:
        argv: [sh, "{{ hostvars[item].script }}", ready]
      environment: "{{ hostvars[item].settings }}"
      delegate_to: "{{ item }}"
      loop: "{{ groups['raft'] }}"
      register: asked
      changed_when: false
    - name: Wait until each server has caught up
      ansible.builtin.command:
        argv: [sh, "{{ hostvars[item].script }}", ready]
      environment: "{{ hostvars[item].settings | combine({'INDEX': asked.results | map(attribute='stdout') | map('int') | max}) }}"
      delegate_to: "{{ item }}"
      loop: "{{ groups['raft'] }}"
      changed_when: false

<!-- both -->
- name: Clean up
  hosts: raft
  gather_facts: false
  any_errors_fatal: true
  environment: "{{ settings }}"
  tags: [never, clean]
  tasks:
    - name: Move the old logs to the backups
      ansible.builtin.command:
        argv: [sh, "{{ script }}", clean]
