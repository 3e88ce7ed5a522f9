# Runs one example of the help in the current directory, which is empty.
#
#     bash run_example.bash FIXTURES EXAMPLE
#
# It creates the files that the example names, and exits with 0 if the example ends as it should.
set -eu -o pipefail
fixtures=$1 example=$2 expected=0
# The help has no real key, because a reader could copy it.
example=${example//purged=KEY/purged=last_purged}
export HOME=$PWD TMPDIR=$PWD TAR_OPTIONS=--no-same-owner

# Stand-ins for the other programs. None of them leaves this directory.
download() { cat "$1"; }
upload() { cat > uploaded; }
ssh() { shift && "$@"; }
less() { cat; }
command -v jq > /dev/null || jq() { cat > /dev/null; }

# unpack ARCHIVE MEMBER PATH
unpack() {
    mkdir -p unpacked "$(dirname "$3")"
    tar -xzf "$fixtures/$1.tar.gz" -C unpacked
    rm -rf "$3" && mv "unpacked/$2" "$3" && rm -rf unpacked
}
dkron() { unpack boltdb/dkron-single dkron-single "$1"; }
dkron_log() { unpack boltdb/dkron-single dkron-single/raft/raft.db "$1"; }
nomad() { unpack boltdb/nomad-bolt nomad-bolt "$1"; }
consul() { unpack boltdb/cases/consul-key-and-snapshot consul-key-and-snapshot/consul "$1"; }
etcd() { unpack etcd/etcd34-basic etcd34-basic "$1"; }
dkron_nodes() { for node in n1 n2 n3; do unpack boltdb/dkron-3node "dkron-3node/$node" "$1$node$2"; done; }
# zero FILE PAGE
zero() { dd if=/dev/zero of="$1" bs=4096 seek="$2" count=1 conv=notrunc status=none; }
has() { [[ "$example " == *"$1"* ]]; }

# The nodes and logs that several examples read.
if has /var/lib/dkron; then dkron var/lib/dkron; fi
if has /var/lib/nomad; then nomad var/lib/nomad; fi
if has /var/lib/consul; then consul var/lib/consul; fi
if has /var/lib/app; then mkdir -p var/lib/app && cp "$fixtures/rust-app/raft.redb" var/lib/app; fi
if has /var/lib/qdrant; then mkdir -p var/lib/qdrant && echo '{}' > var/lib/qdrant/raft_state.json; fi
if has ' consul '; then consul consul; fi
if has /var/lib/etcd; then etcd var/lib/etcd; fi
if has '/opt/nomad '; then nomad opt/nomad; fi
if has /opt/nomad/data; then nomad opt/nomad/data; fi
if has /var/backups; then mkdir -p var/backups/raft; fi
if has /mnt/n1/dkron; then dkron_nodes mnt/ /dkron; fi
if has ' n1 '; then dkron_nodes '' ''; fi
if has ' raft.db '; then dkron_log raft.db; fi
if has ' app.redb '; then cp "$fixtures/rust-app/raft.redb" app.redb; fi
if has ' raft.redb '; then cp "$fixtures/openraft/raft.redb" .; fi
if has n1/raft.db; then
    for node in n1 n2 n3; do unpack boltdb/dkron-3node "dkron-3node/$node/raft/raft.db" "$node/raft.db"; done
fi

# What only some examples need.
case $example in
'raftlog diff '*.fastlog)
    read -r _ _ source target <<< "$example"
    raftlog migrate "$source" "$target" --to fastlog ;;
'raftlog diff a.db '*) dkron_log a.db && cp a.db b.db ;;
'raftlog inspect wal '*) unpack raft-wal/nomad-wal nomad-wal/server/raft/wal wal ;;
'raftlog migrate /var/lib/app --to redb '* | 'raftlog rollback /var/lib/app') raftlog migrate var/lib/app --in-place ;;
'raftlog migrate raft.fastlog '*) dkron_log raft.db && raftlog migrate raft.db raft.fastlog --to fastlog ;;
'raftlog migrate raft '*)
    for group in 1 2; do unpack redb/redb-real real-nodedb-purged.redb "raft/group-$group.redb"; done ;;
'raftlog migrate a b '*) unpack redb/redb-schema schema-names.redb a ;;
*=etcd-a*) etcd etcd-a && unpack etcd/etcd34-snap etcd34-snap etcd-b ;;
'raftlog verify dkron.tar.gz' | 'raftlog restore dkron.tar.gz '*) dkron dkron && raftlog backup dkron dkron.tar.gz ;;
'raftlog verify backup.tar.gz') dkron dkron && raftlog backup dkron backup.tar.gz ;;
download*) dkron dkron && mkdir backups && raftlog backup dkron - > backups/raft ;;
*' backups/)') mkdir backups ;;
'raftlog recover /mnt/n1/etcd '*)
    for node in 1 2; do unpack etcd/etcd37-five-two-left "five/m$node" "mnt/n$node/etcd"; done ;;
'raftlog recover '*) unpack raft-wal/nomad-3node-tailcut nomad-3node-wal-tailcut/s1 mnt/n1/nomad ;;
'raftlog apply '*)
    unpack boltdb/cases/dkron-damage freelist-zero consul
    # The fingerprint is that of the node.
    printed=$(raftlog repair consul --out raft.db.new 2>&1)
    fingerprint=$(grep -o -e '--expect [^ ]*' <<< "$printed")
    example="${example% --expect *} $fingerprint" ;;
'raftlog revert '* | 'raftlog discard '*) raftlog compact var/lib/consul --in-place ;;
*consul.tar.gz) raftlog backup var/lib/consul consul.tar.gz ;;
'raftlog repair zeroed.db '*) dkron_log zeroed.db && zero zeroed.db 0 && zero zeroed.db 1 && expected=4 ;;
'raftlog rewind /var/lib/nomad '*)
    unpack boltdb/cases/nomad-entry-panics nomad-entry-panics/nomad var/lib/nomad
    # A time without a date is within the last day, and this log is older.
    example=${example/--until 14:04/--until 2026-12-26T17:03:39Z} ;;
'raftlog rewind /var/lib/vault '*)
    unpack boltdb/cases/vault-mount vault-mount/n1 var/lib/vault
    unpack boltdb/cases/vault-mount vault-mount/base.snap night.snap ;;
'raftlog completions '*) mkdir -p .local/share/bash-completion/completions .zfunc .config/fish/completions ;;
'raftlog man '*) mkdir -p .local/share/man ;;
# It finds the power cuts that raft-fastlog does not survive.
'raftlog simulate --engine raft-fastlog') expected=1 ;;
'raftlog bench --dir '*) mkdir -p var/lib/raft ;;
esac

# with FLAG VALUE: gives the example this value in place of its own.
with() {
    example=$(sed -E "s/ $1 [^ ]+//; s/^raftlog [a-z]+/& $1 $2/" <<< "$example")
}

# These would run for minutes, or until they are interrupted.
case $example in
*--follow*) with --limit 10 ;;
'raftlog bench --jobs'*) with --rounds 1 && with --log 300x128 ;;
'raftlog bench'*) with --rounds 1 && with --seconds 0.01 && with --workload A && with --value-size 128 ;;
'raftlog simulate '*--replay*) ;;
'raftlog simulate --process'*) with --process 1 ;;
'raftlog simulate'*) with --points 2 && with --states 1 ;;
esac

example=${example// \// ./}
example=${example//=\//=./}
set +e
(eval "$example")
code=$?
echo "exit code $code, expected $expected: $example"
[[ $code == "$expected" ]]
