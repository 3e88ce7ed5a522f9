# shellcheck shell=bash
# Functions that run $PROCEDURE on copies of logs, with the settings that raftlog asks a new user for.
set -euo pipefail

# maintain LOG...: the redb files or data directories of one cluster. With CONFIRM, a layout file is
# used even if raftlog needs none.
maintain() {
    local work log node plan nodes=() layout=${LAYOUT:-} state=
    echo "== $*"
    work=$(mktemp -d "$PWD/.work.XXXXXX")
    mkdir "$work/backups"
    for log in "$@"; do
        node=$work/n$((${#nodes[@]} + 1))
        if [ -d "$log" ]; then
            cp -a "$log" "$node"
        else
            mkdir "$node"
            cp "$log" "$node/raft.redb"
            # A purged log alone is no healthy node.
            echo state > "$node/snapshot.bin"
        fi
        nodes+=("$node")
    done
    plan=$(raftlog migrate "$node" "$work/new" --dry-run 2>&1) || true
    if [[ -z $layout && ( -n ${CONFIRM:-} || $plan == *' --layout > '* ) ]]; then
        layout=$work/layout
        raftlog inspect "$node" --layout > "$layout" || [ $? -eq 3 ]
        sed -i '/^\[guessed\]$/,/^$/d' "$layout"
    fi
    if [ -n "$layout" ]; then
        plan=$(raftlog migrate "$node" "$work/new" --dry-run --redb-layout "$layout" 2>&1) || true
    fi
    if [[ $plan == *--other-tables-to* ]]; then state=${STATE:-'{}/state.redb'}; fi
    BACKUPS=$work/backups LAYOUT=$layout STATE=$state bash "$PROCEDURE" "${nodes[@]}"
    rm -r "$work"
}

each() { local log; for log in "$@"; do maintain "$log"; done; }

# Like `each`, but only for the logs whose positions modulo 4 are in SAMPLE.
some() {
    local log position=0
    for log in "$@"; do
        if [[ $SAMPLE == *$((position++ % 4))* || $# -lt 4 ]]; then maintain "$log"; fi
    done
}

# A new directory, on another file system if there is one.
new_disk() { mktemp -d /dev/shm/raftlog.XXXXXX 2> /dev/null || mktemp -d; }

# on_other_disk NODE: the conversion moves the state machine to another disk.
on_other_disk() (
    disk=$(new_disk)
    trap 'rm -r "$disk"' EXIT
    STATE=$disk/state.redb maintain "$1"
)

# linked NODE FILE: that file is on another disk, behind a link.
linked() (
    disk=$(new_disk)
    trap 'rm -r "$disk"' EXIT
    mv "$1/$2" "$disk"
    ln -s "$disk/$2" "$1/$2"
    maintain "$1"
)
