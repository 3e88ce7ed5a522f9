# The inventory for [[name]].yml
# Made by: [[command]]
raft:
  hosts:
[[hosts]]
  vars:
    # The hosts are reached by their names. To change that, set ansible_host and ansible_user.
    ansible_become: true
    script: "{{ settings.BACKUPS }}/[[name]].sh"
<!-- rolling -->
    direction: "{{ '-back' if 'rollback' in ansible_run_tags else '' }}"
<!-- both -->
    # The comments at the top of the script explain each setting.
    settings:
      DATA: "{{ data }}"
<!-- redb -->
      LOG: [[log]]
      # Empty: beside LOG, where `raftlog migrate --in-place` puts the FastLog.
      NEW_LOG: ""
      STATE: ""
      SCHEMA: ""
      REDB_FORMAT: ""
      LAYOUT: ""
      KEYS: ""
<!-- all -->
<!-- rolling -->
      # The address of the server's API as seen from its own host. Empty: the default address.
      ADDRESS_1: "{{ address | default('') }}"
      [[token]]: "{{ lookup('env', '[[token]]') }}"
      VOTERS: "{{ groups['raft'] | length }}"
<!-- both -->
      BACKUPS: /var/backups/[[name]]
      STOP: systemctl stop [[service]]
      START: systemctl --no-block start [[service]]
      START_OLD: ""
      HEALTH: ""
      PATIENCE: "60"
      # With -e keep=NAME: the log to keep, if a node has two logs with different writes.
      KEEP: "{{ keep | default('') }}"
