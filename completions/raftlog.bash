# Completes raftlog in bash 4 or later. Generated from the definitions of its commands.

# Sets `command` to the command with the name or alias $1.
_raftlog_command() {
    command=unknown
    case $1 in
        inspect | show | status | info) command=inspect ;;
        dump | log | logs | entries) command=dump ;;
        ls | keys) command=ls ;;
        get) command=get ;;
        verify | check | fsck | validate) command=verify ;;
        migrate | convert) command=migrate ;;
        rollback | roll-back) command=rollback ;;
        compact) command=compact ;;
        backup) command=backup ;;
        restore) command=restore ;;
        diff) command=diff ;;
        simulate) command=simulate ;;
        summary) command=summary ;;
        compare) command=compare ;;
        recover) command=recover ;;
        repair) command=repair ;;
        rewind) command=rewind ;;
        apply) command=apply ;;
        revert) command=revert ;;
        discard) command=discard ;;
        export) command=export ;;
        runbook) command=runbook ;;
        bench) command=bench ;;
        formats) command=formats ;;
        explain) command=explain ;;
        schema) command=schema ;;
        completions) command=completions ;;
        man) command=man ;;
    esac
}

# Sets `flags` to the flags that the help of the command $1 shows.
_raftlog_flags() {
    flags=''
    case $1 in
        '') flags='--color -h --help -V --version' ;;
        'inspect') flags='--entries --state --records --stats --group --unnamed --index -n --last --term --kind --grep --key --prefix --since --until --limit -f --follow --payload --live --pause --alone --lock-timeout --output --json --progress -q --quiet -v --verbose --layout --redb-layout --redb-schema --redb-logs-table --redb-conf-table --redb-codec --redb-group-pattern --redb-file-pattern --reading --wal-dir --color -h --help' ;;
        'dump') flags='--state --group --unnamed --index -n --last --term --kind --grep --key --prefix --since --until --limit -f --follow --live --pause --alone --lock-timeout --output --json --progress -q --quiet -v --verbose --payload --redb-layout --redb-schema --redb-logs-table --redb-conf-table --redb-codec --redb-group-pattern --redb-file-pattern --reading --wal-dir --color -h --help' ;;
        'ls') flags='-l --long --before --until --base --escaped --live --pause --lock-timeout --output --json --progress -q --quiet -v --verbose --redb-layout --redb-schema --redb-logs-table --redb-conf-table --redb-codec --redb-group-pattern --redb-file-pattern --revision --wal-dir --color -h --help' ;;
        'get') flags='--before --until --base --escaped --live --pause --lock-timeout --output --json --progress -q --quiet -v --verbose --redb-layout --redb-schema --redb-logs-table --redb-conf-table --redb-codec --redb-group-pattern --redb-file-pattern --revision --wal-dir --color -h --help' ;;
        'verify') flags='--group --unnamed --level --strict --before-start --base --sole-voter --live --pause --alone --lock-timeout --output --json --progress -q --quiet -v --verbose --redb-layout --redb-schema --redb-logs-table --redb-conf-table --redb-codec --redb-group-pattern --redb-file-pattern --reading --wal-dir --color -h --help' ;;
        'migrate') flags='--in-place --strict --group-of --from --to --group --unnamed --accept --durability --dry-run --yes --pause --alone --lock-timeout --output --json --progress -q --quiet -v --verbose --live --allow-loss --own-records --other-tables-to --to-redb-schema --redb-format --rollback-by-export --redb-layout --redb-schema --redb-logs-table --redb-conf-table --redb-codec --redb-group-pattern --redb-file-pattern --other-tables-from --redb-key --time-form --reading --wal-dir --color -h --help' ;;
        'rollback') flags='--dry-run --accept --pause --lock-timeout --output --json --progress -q --quiet -v --verbose --live --allow-loss --other-tables-from --to-redb-schema --redb-format --redb-key --redb-layout --redb-logs-table --redb-conf-table --redb-group-pattern --color -h --help' ;;
        'compact') flags='--out --in-place --accept --dry-run --yes --pause --lock-timeout --output --json --progress -q --quiet -v --verbose --live --allow-loss --redb-layout --redb-schema --redb-logs-table --redb-conf-table --redb-codec --redb-group-pattern --redb-file-pattern --wal-dir --color -h --help' ;;
        'backup') flags='--compression --alone --exclude --files-only --copy-to --from-copy --live --pause --dry-run --yes --lock-timeout --output --json --progress -q --quiet -v --verbose --redb-layout --redb-schema --redb-logs-table --redb-conf-table --redb-codec --redb-group-pattern --redb-file-pattern --wal-dir --color -h --help' ;;
        'restore') flags='--in-place --exact --allow-loss --dry-run --yes --lock-timeout --output --json --progress -q --quiet -v --verbose --redb-layout --redb-schema --redb-logs-table --redb-conf-table --redb-codec --redb-group-pattern --redb-file-pattern --wal-dir --color -h --help' ;;
        'diff') flags='--group --unnamed --index --ignore --state --live --pause --alone --lock-timeout --output --json --progress -q --quiet -v --verbose --redb-layout --redb-schema --redb-logs-table --redb-conf-table --redb-codec --redb-group-pattern --redb-file-pattern --reading --wal-dir --color -h --help' ;;
        'simulate') flags='--engine --durability --strategy --flush --rate --seed --profile --torn --disk --steps --points --states --no-psow --cluster --without --payload-max --shape --process --dir --no-faults --jobs --report --replay --keep --details --strict --pause --lock-timeout --output --progress -q --quiet -v --verbose --live --json --redb-layout --redb-schema --redb-logs-table --redb-conf-table --redb-codec --redb-group-pattern --redb-file-pattern --wal-dir --color -h --help' ;;
        'summary') flags='--host --live --pause --lock-timeout --output --json --progress -q --quiet -v --verbose --redb-layout --redb-schema --redb-logs-table --redb-conf-table --redb-codec --redb-group-pattern --redb-file-pattern --wal-dir --color -h --help' ;;
        'compare') flags='--members-template --live --pause --members-file --group --unnamed --lock-timeout --output --json --progress -q --quiet -v --verbose --redb-layout --redb-schema --redb-logs-table --redb-conf-table --redb-codec --redb-group-pattern --redb-file-pattern --wal-dir --color -h --help' ;;
        'recover') flags='--write --member --address --voters --server --members-file --group --unnamed --lock-timeout --output --json --progress -q --quiet -v --verbose --allow-loss --redb-layout --redb-schema --redb-logs-table --redb-conf-table --redb-codec --redb-group-pattern --redb-file-pattern --copy-log --wal-dir --color -h --help' ;;
        'repair') flags='--out --in-place --base --sole-voter --remedy --withdraw-grants --member --allow-loss --from --dry-run --yes --pause --lock-timeout --output --json --progress -q --quiet -v --verbose --live --redb-layout --redb-schema --redb-logs-table --redb-conf-table --redb-codec --redb-group-pattern --redb-file-pattern --wal-dir --color -h --help' ;;
        'rewind') flags='--before --until --skip --out --in-place --allow-loss --base --member --dry-run --yes --live --pause --lock-timeout --output --json --progress -q --quiet -v --verbose --redb-layout --redb-schema --redb-logs-table --redb-conf-table --redb-codec --redb-group-pattern --redb-file-pattern --wal-dir --color -h --help' ;;
        'apply') flags='--expect --at --also --set-aside --keep-in --allow-loss --dry-run --lock-timeout --output --json --progress -q --quiet -v --verbose --redb-layout --redb-schema --redb-logs-table --redb-conf-table --redb-codec --redb-group-pattern --redb-file-pattern --wal-dir --color -h --help' ;;
        'revert') flags='--change --allow-loss --dry-run --lock-timeout --output --json --progress -q --quiet -v --verbose --redb-layout --redb-schema --redb-logs-table --redb-conf-table --redb-codec --redb-group-pattern --redb-file-pattern --wal-dir --color -h --help' ;;
        'discard') flags='--unfinished-snapshots --move-to --allow-loss --dry-run --lock-timeout --output --json --progress -q --quiet -v --verbose --redb-layout --redb-schema --redb-logs-table --redb-conf-table --redb-codec --redb-group-pattern --redb-file-pattern --wal-dir --color -h --help' ;;
        'export') flags='--prefix --key --overwrite --before --until --base --escaped --live --pause --lock-timeout --output --json --progress -q --quiet -v --verbose --redb-layout --redb-schema --redb-logs-table --redb-conf-table --redb-codec --redb-group-pattern --redb-file-pattern --namespace --revision --wal-dir --color -h --help' ;;
        'runbook') flags='--nodes --render --rolling --placeholder -q --quiet --color -h --help' ;;
        'bench') flags='--workload --engine --value-size --durability --strategy --flush --jobs --job --ageing --many-groups --rounds --seconds --log --go --dir --report --output --json --progress -q --quiet -v --verbose --color -h --help' ;;
        'formats') flags='--output --json -q --quiet -v --verbose --color -h --help' ;;
        'explain') flags='-q --quiet --color -h --help' ;;
        'schema') flags='-q --quiet --color -h --help' ;;
        'completions') flags='-q --quiet --color -h --help' ;;
        'man') flags='-q --quiet --color -h --help' ;;
    esac
}

# Describes the value of the flag $2 of the command $1.
_raftlog_flag() {
    kind='' choices='' needed=0 is_optional=''
    case $1:$2 in
        :--color) kind=choice choices='auto always never' needed=1 ;;
        inspect:--group) kind=text needed=1 ;;
        inspect:--index) kind=text needed=1 ;;
        inspect:--from | inspect:--from-index | inspect:--start-index) kind=text needed=1 ;;
        inspect:--to | inspect:--to-index) kind=text needed=1 ;;
        inspect:-n | inspect:--last | inspect:--tail) kind=text needed=1 ;;
        inspect:--term) kind=text needed=1 ;;
        inspect:--kind) kind=list choices='command noop barrier configuration add-peer remove-peer conf-change conf-change-v2 unknown' needed=1 ;;
        inspect:--grep) kind=text needed=1 ;;
        inspect:--key) kind=text needed=1 ;;
        inspect:--prefix) kind=text needed=1 ;;
        inspect:--since) kind=text needed=1 ;;
        inspect:--until) kind=text needed=1 ;;
        inspect:--limit | inspect:--first | inspect:--head) kind=text needed=1 ;;
        inspect:--payload) kind=choice choices='none digest hex base64 utf8 auto readable' needed=1 ;;
        inspect:--pause) kind=text needed=1 ;;
        inspect:--lock-timeout) kind=text needed=1 ;;
        inspect:--output | inspect:--format) kind=choice choices='text json jsonl csv' needed=1 ;;
        inspect:--progress) kind=choice choices='auto plain never' needed=1 ;;
        inspect:--redb-layout) kind=path needed=1 ;;
        inspect:--redb-schema) kind=choice choices='raft-boltdb mocra zlayer rivven tatara nodedb sorock sorock-0.13 hirnd aspen blixard arrow raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb-any raftpb eraftpb sorock-any blixard-any openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw' needed=1 ;;
        inspect:--redb-logs-table) kind=text needed=1 ;;
        inspect:--redb-conf-table) kind=text needed=1 ;;
        inspect:--redb-codec) kind=choice choices='raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb raftpb eraftpb sorock blixard openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw' needed=1 ;;
        inspect:--redb-group-pattern) kind=text needed=1 ;;
        inspect:--redb-file-pattern) kind=text needed=1 ;;
        inspect:--reading) kind=choice choices='meant loader' needed=1 ;;
        inspect:--wal-dir) kind=directory needed=1 ;;
        inspect:--color) kind=choice choices='auto always never' needed=1 ;;
        dump:--group) kind=text needed=1 ;;
        dump:--index) kind=text needed=1 ;;
        dump:--from | dump:--from-index | dump:--start-index) kind=text needed=1 ;;
        dump:--to | dump:--to-index) kind=text needed=1 ;;
        dump:-n | dump:--last | dump:--tail) kind=text needed=1 ;;
        dump:--term) kind=text needed=1 ;;
        dump:--kind) kind=list choices='command noop barrier configuration add-peer remove-peer conf-change conf-change-v2 unknown' needed=1 ;;
        dump:--grep) kind=text needed=1 ;;
        dump:--key) kind=text needed=1 ;;
        dump:--prefix) kind=text needed=1 ;;
        dump:--since) kind=text needed=1 ;;
        dump:--until) kind=text needed=1 ;;
        dump:--limit | dump:--first | dump:--head) kind=text needed=1 ;;
        dump:--pause) kind=text needed=1 ;;
        dump:--lock-timeout) kind=text needed=1 ;;
        dump:--output | dump:--format) kind=choice choices='text json jsonl csv' needed=1 ;;
        dump:--progress) kind=choice choices='auto plain never' needed=1 ;;
        dump:--payload) kind=choice choices='none digest hex base64 utf8 auto readable' needed=1 ;;
        dump:--redb-layout) kind=path needed=1 ;;
        dump:--redb-schema) kind=choice choices='raft-boltdb mocra zlayer rivven tatara nodedb sorock sorock-0.13 hirnd aspen blixard arrow raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb-any raftpb eraftpb sorock-any blixard-any openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw' needed=1 ;;
        dump:--redb-logs-table) kind=text needed=1 ;;
        dump:--redb-conf-table) kind=text needed=1 ;;
        dump:--redb-codec) kind=choice choices='raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb raftpb eraftpb sorock blixard openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw' needed=1 ;;
        dump:--redb-group-pattern) kind=text needed=1 ;;
        dump:--redb-file-pattern) kind=text needed=1 ;;
        dump:--reading) kind=choice choices='meant loader' needed=1 ;;
        dump:--wal-dir) kind=directory needed=1 ;;
        dump:--color) kind=choice choices='auto always never' needed=1 ;;
        ls:--before) kind=text needed=1 ;;
        ls:--until) kind=text needed=1 ;;
        ls:--base) kind=path needed=1 ;;
        ls:--pause) kind=text needed=1 ;;
        ls:--lock-timeout) kind=text needed=1 ;;
        ls:--output | ls:--format) kind=choice choices='text json jsonl csv' needed=1 ;;
        ls:--progress) kind=choice choices='auto plain never' needed=1 ;;
        ls:--redb-layout) kind=path needed=1 ;;
        ls:--redb-schema) kind=choice choices='raft-boltdb mocra zlayer rivven tatara nodedb sorock sorock-0.13 hirnd aspen blixard arrow raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb-any raftpb eraftpb sorock-any blixard-any openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw' needed=1 ;;
        ls:--redb-logs-table) kind=text needed=1 ;;
        ls:--redb-conf-table) kind=text needed=1 ;;
        ls:--redb-codec) kind=choice choices='raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb raftpb eraftpb sorock blixard openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw' needed=1 ;;
        ls:--redb-group-pattern) kind=text needed=1 ;;
        ls:--redb-file-pattern) kind=text needed=1 ;;
        ls:--revision) kind=text needed=1 ;;
        ls:--wal-dir) kind=directory needed=1 ;;
        ls:--color) kind=choice choices='auto always never' needed=1 ;;
        get:--before) kind=text needed=1 ;;
        get:--until) kind=text needed=1 ;;
        get:--base) kind=path needed=1 ;;
        get:--pause) kind=text needed=1 ;;
        get:--lock-timeout) kind=text needed=1 ;;
        get:--output | get:--format) kind=choice choices='text json' needed=1 ;;
        get:--progress) kind=choice choices='auto plain never' needed=1 ;;
        get:--redb-layout) kind=path needed=1 ;;
        get:--redb-schema) kind=choice choices='raft-boltdb mocra zlayer rivven tatara nodedb sorock sorock-0.13 hirnd aspen blixard arrow raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb-any raftpb eraftpb sorock-any blixard-any openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw' needed=1 ;;
        get:--redb-logs-table) kind=text needed=1 ;;
        get:--redb-conf-table) kind=text needed=1 ;;
        get:--redb-codec) kind=choice choices='raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb raftpb eraftpb sorock blixard openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw' needed=1 ;;
        get:--redb-group-pattern) kind=text needed=1 ;;
        get:--redb-file-pattern) kind=text needed=1 ;;
        get:--revision) kind=text needed=1 ;;
        get:--wal-dir) kind=directory needed=1 ;;
        get:--color) kind=choice choices='auto always never' needed=1 ;;
        verify:--group) kind=text needed=1 ;;
        verify:--level) kind=choice choices='quick full' needed=1 ;;
        verify:--base) kind=path needed=1 ;;
        verify:--pause) kind=text needed=1 ;;
        verify:--lock-timeout) kind=text needed=1 ;;
        verify:--output | verify:--format) kind=choice choices='text json prometheus' needed=1 ;;
        verify:--progress) kind=choice choices='auto plain never' needed=1 ;;
        verify:--redb-layout) kind=path needed=1 ;;
        verify:--redb-schema) kind=choice choices='raft-boltdb mocra zlayer rivven tatara nodedb sorock sorock-0.13 hirnd aspen blixard arrow raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb-any raftpb eraftpb sorock-any blixard-any openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw' needed=1 ;;
        verify:--redb-logs-table) kind=text needed=1 ;;
        verify:--redb-conf-table) kind=text needed=1 ;;
        verify:--redb-codec) kind=choice choices='raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb raftpb eraftpb sorock blixard openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw' needed=1 ;;
        verify:--redb-group-pattern) kind=text needed=1 ;;
        verify:--redb-file-pattern) kind=text needed=1 ;;
        verify:--reading) kind=choice choices='meant loader' needed=1 ;;
        verify:--wal-dir) kind=directory needed=1 ;;
        verify:--color) kind=choice choices='auto always never' needed=1 ;;
        migrate:--group-of) kind=text needed=1 ;;
        migrate:--from) kind=choice choices='redb fastlog boltdb raft-fastlog raft-wal etcd-wal raft-engine rocksdb dgraph d-engine pebble badger lmdb dqlite' needed=1 ;;
        migrate:--to | migrate:--to-format) kind=choice choices='redb fastlog boltdb raft-fastlog raft-wal raft-engine' needed=1 ;;
        migrate:--group) kind=text needed=1 ;;
        migrate:--accept) kind=list choices='R102 R105 R106 R107 R108 R109 R113 R118 R135' needed=1 ;;
        migrate:--durability | migrate:--raft-duration) kind=choice choices='-1 0 1' needed=1 ;;
        migrate:--pause) kind=text needed=1 ;;
        migrate:--lock-timeout) kind=text needed=1 ;;
        migrate:--output | migrate:--format) kind=choice choices='text json' needed=1 ;;
        migrate:--progress) kind=choice choices='auto plain never' needed=1 ;;
        migrate:--allow-loss) kind=list choices='entries vote identity other-files contents all appended-at extensions unknown-fields commit-index vote-candidate stable-keys snapshot-marker entry-kind term hole groups superseded-records payloads other-tables state-machine stale-state-machine' is_optional=yes ;;
        migrate:--other-tables-to) kind=path needed=1 ;;
        migrate:--to-redb-schema) kind=choice choices='raft-boltdb mocra zlayer rivven tatara nodedb sorock sorock-0.13 hirnd aspen blixard arrow raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb-any raftpb eraftpb sorock-any blixard-any openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw' needed=1 ;;
        migrate:--redb-format) kind=choice choices='2 3' needed=1 ;;
        migrate:--redb-layout) kind=path needed=1 ;;
        migrate:--redb-schema) kind=choice choices='raft-boltdb mocra zlayer rivven tatara nodedb sorock sorock-0.13 hirnd aspen blixard arrow raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb-any raftpb eraftpb sorock-any blixard-any openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw' needed=1 ;;
        migrate:--redb-logs-table) kind=text needed=1 ;;
        migrate:--redb-conf-table) kind=text needed=1 ;;
        migrate:--redb-codec) kind=choice choices='raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb raftpb eraftpb sorock blixard openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw' needed=1 ;;
        migrate:--redb-group-pattern) kind=text needed=1 ;;
        migrate:--redb-file-pattern) kind=text needed=1 ;;
        migrate:--other-tables-from) kind=path needed=1 ;;
        migrate:--redb-key) kind=text needed=1 ;;
        migrate:--time-form) kind=choice choices='old new' needed=1 ;;
        migrate:--reading) kind=choice choices='meant loader' needed=1 ;;
        migrate:--wal-dir) kind=directory needed=1 ;;
        migrate:--color) kind=choice choices='auto always never' needed=1 ;;
        rollback:--accept) kind=list choices='R102 R105 R106 R107 R108 R109 R113 R118 R135' needed=1 ;;
        rollback:--pause) kind=text needed=1 ;;
        rollback:--lock-timeout) kind=text needed=1 ;;
        rollback:--output | rollback:--format) kind=choice choices='text json' needed=1 ;;
        rollback:--progress) kind=choice choices='auto plain never' needed=1 ;;
        rollback:--allow-loss) kind=list choices='entries vote identity other-files contents all appended-at extensions unknown-fields commit-index vote-candidate stable-keys snapshot-marker entry-kind term hole groups superseded-records payloads other-tables state-machine stale-state-machine' is_optional=yes ;;
        rollback:--other-tables-from) kind=path needed=1 ;;
        rollback:--to-redb-schema) kind=choice choices='raft-boltdb mocra zlayer rivven tatara nodedb sorock sorock-0.13 hirnd aspen blixard arrow raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb-any raftpb eraftpb sorock-any blixard-any openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw' needed=1 ;;
        rollback:--redb-format) kind=choice choices='2 3' needed=1 ;;
        rollback:--redb-key) kind=text needed=1 ;;
        rollback:--redb-layout) kind=path needed=1 ;;
        rollback:--redb-schema) kind=choice choices='raft-boltdb mocra zlayer rivven tatara nodedb sorock sorock-0.13 hirnd aspen blixard arrow raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb-any raftpb eraftpb sorock-any blixard-any openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw' needed=1 ;;
        rollback:--redb-logs-table) kind=text needed=1 ;;
        rollback:--redb-conf-table) kind=text needed=1 ;;
        rollback:--redb-codec) kind=choice choices='raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb raftpb eraftpb sorock blixard openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw' needed=1 ;;
        rollback:--redb-group-pattern) kind=text needed=1 ;;
        rollback:--redb-file-pattern) kind=text needed=1 ;;
        rollback:--wal-dir) kind=directory needed=1 ;;
        rollback:--color) kind=choice choices='auto always never' needed=1 ;;
        compact:--out) kind=path needed=1 ;;
        compact:--accept) kind=list choices='R102 R105 R106 R107 R108 R109 R113 R118 R135' needed=1 ;;
        compact:--pause) kind=text needed=1 ;;
        compact:--lock-timeout) kind=text needed=1 ;;
        compact:--output | compact:--format) kind=choice choices='text json' needed=1 ;;
        compact:--progress) kind=choice choices='auto plain never' needed=1 ;;
        compact:--allow-loss) kind=list choices='entries vote identity other-files contents all appended-at extensions unknown-fields commit-index vote-candidate stable-keys snapshot-marker entry-kind term hole groups superseded-records payloads other-tables state-machine stale-state-machine' is_optional=yes ;;
        compact:--redb-layout) kind=path needed=1 ;;
        compact:--redb-schema) kind=choice choices='raft-boltdb mocra zlayer rivven tatara nodedb sorock sorock-0.13 hirnd aspen blixard arrow raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb-any raftpb eraftpb sorock-any blixard-any openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw' needed=1 ;;
        compact:--redb-logs-table) kind=text needed=1 ;;
        compact:--redb-conf-table) kind=text needed=1 ;;
        compact:--redb-codec) kind=choice choices='raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb raftpb eraftpb sorock blixard openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw' needed=1 ;;
        compact:--redb-group-pattern) kind=text needed=1 ;;
        compact:--redb-file-pattern) kind=text needed=1 ;;
        compact:--wal-dir) kind=directory needed=1 ;;
        compact:--color) kind=choice choices='auto always never' needed=1 ;;
        backup:--data-dir) kind=path needed=1 ;;
        backup:-o | backup:--out) kind=path needed=1 ;;
        backup:--compression) kind=text needed=1 ;;
        backup:--exclude) kind=text needed=1 ;;
        backup:--copy-to) kind=directory needed=1 ;;
        backup:--precopy-for) kind=directory needed=1 ;;
        backup:--from-copy) kind=directory needed=1 ;;
        backup:--pause) kind=text needed=1 ;;
        backup:--lock-timeout) kind=text needed=1 ;;
        backup:--output | backup:--format) kind=choice choices='text json' needed=1 ;;
        backup:--progress) kind=choice choices='auto plain never' needed=1 ;;
        backup:--redb-layout) kind=path needed=1 ;;
        backup:--redb-schema) kind=choice choices='raft-boltdb mocra zlayer rivven tatara nodedb sorock sorock-0.13 hirnd aspen blixard arrow raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb-any raftpb eraftpb sorock-any blixard-any openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw' needed=1 ;;
        backup:--redb-logs-table) kind=text needed=1 ;;
        backup:--redb-conf-table) kind=text needed=1 ;;
        backup:--redb-codec) kind=choice choices='raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb raftpb eraftpb sorock blixard openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw' needed=1 ;;
        backup:--redb-group-pattern) kind=text needed=1 ;;
        backup:--redb-file-pattern) kind=text needed=1 ;;
        backup:--wal-dir) kind=directory needed=1 ;;
        backup:--color) kind=choice choices='auto always never' needed=1 ;;
        restore:--allow-loss) kind=list choices='entries vote identity other-files contents all appended-at extensions unknown-fields commit-index vote-candidate stable-keys snapshot-marker entry-kind term hole groups superseded-records payloads other-tables state-machine stale-state-machine' is_optional=yes ;;
        restore:--lock-timeout) kind=text needed=1 ;;
        restore:--output | restore:--format) kind=choice choices='text json' needed=1 ;;
        restore:--progress) kind=choice choices='auto plain never' needed=1 ;;
        restore:--redb-layout) kind=path needed=1 ;;
        restore:--redb-schema) kind=choice choices='raft-boltdb mocra zlayer rivven tatara nodedb sorock sorock-0.13 hirnd aspen blixard arrow raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb-any raftpb eraftpb sorock-any blixard-any openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw' needed=1 ;;
        restore:--redb-logs-table) kind=text needed=1 ;;
        restore:--redb-conf-table) kind=text needed=1 ;;
        restore:--redb-codec) kind=choice choices='raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb raftpb eraftpb sorock blixard openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw' needed=1 ;;
        restore:--redb-group-pattern) kind=text needed=1 ;;
        restore:--redb-file-pattern) kind=text needed=1 ;;
        restore:--wal-dir) kind=directory needed=1 ;;
        restore:--color) kind=choice choices='auto always never' needed=1 ;;
        diff:--group) kind=text needed=1 ;;
        diff:--index) kind=text needed=1 ;;
        diff:--ignore) kind=list choices='term kind payload extensions appended-at snapshot state' needed=1 ;;
        diff:--pause) kind=text needed=1 ;;
        diff:--lock-timeout) kind=text needed=1 ;;
        diff:--output | diff:--format) kind=choice choices='text json' needed=1 ;;
        diff:--progress) kind=choice choices='auto plain never' needed=1 ;;
        diff:--redb-layout) kind=path needed=1 ;;
        diff:--redb-schema) kind=choice choices='raft-boltdb mocra zlayer rivven tatara nodedb sorock sorock-0.13 hirnd aspen blixard arrow raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb-any raftpb eraftpb sorock-any blixard-any openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw' needed=1 ;;
        diff:--redb-logs-table) kind=text needed=1 ;;
        diff:--redb-conf-table) kind=text needed=1 ;;
        diff:--redb-codec) kind=choice choices='raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb raftpb eraftpb sorock blixard openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw' needed=1 ;;
        diff:--redb-group-pattern) kind=text needed=1 ;;
        diff:--redb-file-pattern) kind=text needed=1 ;;
        diff:--reading) kind=choice choices='meant loader' needed=1 ;;
        diff:--wal-dir) kind=directory needed=1 ;;
        diff:--color) kind=choice choices='auto always never' needed=1 ;;
        simulate:--engine) kind=choice choices='fastlog raft-fastlog' needed=1 ;;
        simulate:--durability | simulate:--raft-duration) kind=list choices='-1 0 1 all' needed=1 ;;
        simulate:--strategy) kind=list choices='disk-first mem-first' needed=1 ;;
        simulate:--flush) kind=text needed=1 ;;
        simulate:--rate) kind=text needed=1 ;;
        simulate:--seed) kind=text needed=1 ;;
        simulate:--profile) kind=list choices='strict-posix ext4-ordered xfs no-reorder kill drop' needed=1 ;;
        simulate:--torn) kind=choice choices='no sectors bytes' needed=1 ;;
        simulate:--disk) kind=choice choices='nvme ssd hdd measured' needed=1 ;;
        simulate:--steps) kind=text needed=1 ;;
        simulate:--points) kind=text needed=1 ;;
        simulate:--states | simulate:--images) kind=text needed=1 ;;
        simulate:--cluster) kind=text is_optional=yes ;;
        simulate:--without) kind=text needed=1 ;;
        simulate:--payload-max) kind=text needed=1 ;;
        simulate:--shape) kind=text needed=1 ;;
        simulate:--process) kind=text needed=1 ;;
        simulate:--dir) kind=directory needed=1 ;;
        simulate:--child) kind=text needed=1 ;;
        simulate:--jobs) kind=text needed=1 ;;
        simulate:--report) kind=path needed=1 ;;
        simulate:--replay) kind=text needed=1 ;;
        simulate:--keep) kind=directory needed=1 ;;
        simulate:--pause) kind=text needed=1 ;;
        simulate:--lock-timeout) kind=text needed=1 ;;
        simulate:--output | simulate:--format) kind=choice choices='text json' needed=1 ;;
        simulate:--progress) kind=choice choices='auto plain never' needed=1 ;;
        simulate:--redb-layout) kind=path needed=1 ;;
        simulate:--redb-schema) kind=choice choices='raft-boltdb mocra zlayer rivven tatara nodedb sorock sorock-0.13 hirnd aspen blixard arrow raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb-any raftpb eraftpb sorock-any blixard-any openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw' needed=1 ;;
        simulate:--redb-logs-table) kind=text needed=1 ;;
        simulate:--redb-conf-table) kind=text needed=1 ;;
        simulate:--redb-codec) kind=choice choices='raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb raftpb eraftpb sorock blixard openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw' needed=1 ;;
        simulate:--redb-group-pattern) kind=text needed=1 ;;
        simulate:--redb-file-pattern) kind=text needed=1 ;;
        simulate:--wal-dir) kind=directory needed=1 ;;
        simulate:--color) kind=choice choices='auto always never' needed=1 ;;
        summary:--host) kind=text needed=1 ;;
        summary:--pause) kind=text needed=1 ;;
        summary:--lock-timeout) kind=text needed=1 ;;
        summary:--output | summary:--format) kind=choice choices='json' needed=1 ;;
        summary:--progress) kind=choice choices='auto plain never' needed=1 ;;
        summary:--redb-layout) kind=path needed=1 ;;
        summary:--redb-schema) kind=choice choices='raft-boltdb mocra zlayer rivven tatara nodedb sorock sorock-0.13 hirnd aspen blixard arrow raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb-any raftpb eraftpb sorock-any blixard-any openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw' needed=1 ;;
        summary:--redb-logs-table) kind=text needed=1 ;;
        summary:--redb-conf-table) kind=text needed=1 ;;
        summary:--redb-codec) kind=choice choices='raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb raftpb eraftpb sorock blixard openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw' needed=1 ;;
        summary:--redb-group-pattern) kind=text needed=1 ;;
        summary:--redb-file-pattern) kind=text needed=1 ;;
        summary:--wal-dir) kind=directory needed=1 ;;
        summary:--color) kind=choice choices='auto always never' needed=1 ;;
        compare:--pause) kind=text needed=1 ;;
        compare:--members-file) kind=path needed=1 ;;
        compare:--group) kind=text needed=1 ;;
        compare:--lock-timeout) kind=text needed=1 ;;
        compare:--output | compare:--format) kind=choice choices='text json' needed=1 ;;
        compare:--progress) kind=choice choices='auto plain never' needed=1 ;;
        compare:--redb-layout) kind=path needed=1 ;;
        compare:--redb-schema) kind=choice choices='raft-boltdb mocra zlayer rivven tatara nodedb sorock sorock-0.13 hirnd aspen blixard arrow raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb-any raftpb eraftpb sorock-any blixard-any openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw' needed=1 ;;
        compare:--redb-logs-table) kind=text needed=1 ;;
        compare:--redb-conf-table) kind=text needed=1 ;;
        compare:--redb-codec) kind=choice choices='raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb raftpb eraftpb sorock blixard openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw' needed=1 ;;
        compare:--redb-group-pattern) kind=text needed=1 ;;
        compare:--redb-file-pattern) kind=text needed=1 ;;
        compare:--wal-dir) kind=directory needed=1 ;;
        compare:--color) kind=choice choices='auto always never' needed=1 ;;
        recover:--member) kind=text needed=1 ;;
        recover:--address) kind=text needed=1 ;;
        recover:--voters) kind=text needed=1 ;;
        recover:--server) kind=choice choices='dkron consul nomad vault openbao' needed=1 ;;
        recover:--members-file) kind=path needed=1 ;;
        recover:--group) kind=text needed=1 ;;
        recover:--lock-timeout) kind=text needed=1 ;;
        recover:--output | recover:--format) kind=choice choices='text json' needed=1 ;;
        recover:--progress) kind=choice choices='auto plain never' needed=1 ;;
        recover:--allow-loss) kind=list choices='entries vote identity other-files contents all appended-at extensions unknown-fields commit-index vote-candidate stable-keys snapshot-marker entry-kind term hole groups superseded-records payloads other-tables state-machine stale-state-machine' is_optional=yes ;;
        recover:--redb-layout) kind=path needed=1 ;;
        recover:--redb-schema) kind=choice choices='raft-boltdb mocra zlayer rivven tatara nodedb sorock sorock-0.13 hirnd aspen blixard arrow raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb-any raftpb eraftpb sorock-any blixard-any openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw' needed=1 ;;
        recover:--redb-logs-table) kind=text needed=1 ;;
        recover:--redb-conf-table) kind=text needed=1 ;;
        recover:--redb-codec) kind=choice choices='raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb raftpb eraftpb sorock blixard openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw' needed=1 ;;
        recover:--redb-group-pattern) kind=text needed=1 ;;
        recover:--redb-file-pattern) kind=text needed=1 ;;
        recover:--wal-dir) kind=directory needed=1 ;;
        recover:--color) kind=choice choices='auto always never' needed=1 ;;
        repair:--out) kind=path needed=1 ;;
        repair:--base) kind=path needed=1 ;;
        repair:--remedy) kind=text needed=1 ;;
        repair:--member) kind=text needed=1 ;;
        repair:--allow-loss) kind=list choices='entries vote identity other-files contents all appended-at extensions unknown-fields commit-index vote-candidate stable-keys snapshot-marker entry-kind term hole groups superseded-records payloads other-tables state-machine stale-state-machine' is_optional=yes ;;
        repair:--from) kind=choice choices='redb fastlog boltdb raft-fastlog raft-wal etcd-wal raft-engine rocksdb dgraph d-engine pebble badger lmdb dqlite' needed=1 ;;
        repair:--pause) kind=text needed=1 ;;
        repair:--lock-timeout) kind=text needed=1 ;;
        repair:--output | repair:--format) kind=choice choices='text json' needed=1 ;;
        repair:--progress) kind=choice choices='auto plain never' needed=1 ;;
        repair:--redb-layout) kind=path needed=1 ;;
        repair:--redb-schema) kind=choice choices='raft-boltdb mocra zlayer rivven tatara nodedb sorock sorock-0.13 hirnd aspen blixard arrow raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb-any raftpb eraftpb sorock-any blixard-any openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw' needed=1 ;;
        repair:--redb-logs-table) kind=text needed=1 ;;
        repair:--redb-conf-table) kind=text needed=1 ;;
        repair:--redb-codec) kind=choice choices='raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb raftpb eraftpb sorock blixard openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw' needed=1 ;;
        repair:--redb-group-pattern) kind=text needed=1 ;;
        repair:--redb-file-pattern) kind=text needed=1 ;;
        repair:--wal-dir) kind=directory needed=1 ;;
        repair:--color) kind=choice choices='auto always never' needed=1 ;;
        rewind:--before) kind=text needed=1 ;;
        rewind:--until) kind=text needed=1 ;;
        rewind:--skip) kind=text needed=1 ;;
        rewind:--out) kind=path needed=1 ;;
        rewind:--allow-loss) kind=list choices='entries vote identity other-files contents all appended-at extensions unknown-fields commit-index vote-candidate stable-keys snapshot-marker entry-kind term hole groups superseded-records payloads other-tables state-machine stale-state-machine' is_optional=yes ;;
        rewind:--base) kind=path needed=1 ;;
        rewind:--member) kind=text needed=1 ;;
        rewind:--pause) kind=text needed=1 ;;
        rewind:--lock-timeout) kind=text needed=1 ;;
        rewind:--output | rewind:--format) kind=choice choices='text json' needed=1 ;;
        rewind:--progress) kind=choice choices='auto plain never' needed=1 ;;
        rewind:--redb-layout) kind=path needed=1 ;;
        rewind:--redb-schema) kind=choice choices='raft-boltdb mocra zlayer rivven tatara nodedb sorock sorock-0.13 hirnd aspen blixard arrow raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb-any raftpb eraftpb sorock-any blixard-any openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw' needed=1 ;;
        rewind:--redb-logs-table) kind=text needed=1 ;;
        rewind:--redb-conf-table) kind=text needed=1 ;;
        rewind:--redb-codec) kind=choice choices='raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb raftpb eraftpb sorock blixard openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw' needed=1 ;;
        rewind:--redb-group-pattern) kind=text needed=1 ;;
        rewind:--redb-file-pattern) kind=text needed=1 ;;
        rewind:--wal-dir) kind=directory needed=1 ;;
        rewind:--color) kind=choice choices='auto always never' needed=1 ;;
        apply:--expect) kind=text needed=1 ;;
        apply:--at) kind=path needed=1 ;;
        apply:--also) kind=path needed=2 ;;
        apply:--set-aside) kind=path needed=1 ;;
        apply:--keep-in) kind=directory needed=1 ;;
        apply:--allow-loss) kind=list choices='entries vote identity other-files contents all appended-at extensions unknown-fields commit-index vote-candidate stable-keys snapshot-marker entry-kind term hole groups superseded-records payloads other-tables state-machine stale-state-machine' is_optional=yes ;;
        apply:--lock-timeout) kind=text needed=1 ;;
        apply:--output | apply:--format) kind=choice choices='text json' needed=1 ;;
        apply:--progress) kind=choice choices='auto plain never' needed=1 ;;
        apply:--redb-layout) kind=path needed=1 ;;
        apply:--redb-schema) kind=choice choices='raft-boltdb mocra zlayer rivven tatara nodedb sorock sorock-0.13 hirnd aspen blixard arrow raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb-any raftpb eraftpb sorock-any blixard-any openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw' needed=1 ;;
        apply:--redb-logs-table) kind=text needed=1 ;;
        apply:--redb-conf-table) kind=text needed=1 ;;
        apply:--redb-codec) kind=choice choices='raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb raftpb eraftpb sorock blixard openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw' needed=1 ;;
        apply:--redb-group-pattern) kind=text needed=1 ;;
        apply:--redb-file-pattern) kind=text needed=1 ;;
        apply:--wal-dir) kind=directory needed=1 ;;
        apply:--color) kind=choice choices='auto always never' needed=1 ;;
        revert:--change) kind=text needed=1 ;;
        revert:--allow-loss) kind=list choices='entries vote identity other-files contents all appended-at extensions unknown-fields commit-index vote-candidate stable-keys snapshot-marker entry-kind term hole groups superseded-records payloads other-tables state-machine stale-state-machine' is_optional=yes ;;
        revert:--lock-timeout) kind=text needed=1 ;;
        revert:--output | revert:--format) kind=choice choices='text json' needed=1 ;;
        revert:--progress) kind=choice choices='auto plain never' needed=1 ;;
        revert:--redb-layout) kind=path needed=1 ;;
        revert:--redb-schema) kind=choice choices='raft-boltdb mocra zlayer rivven tatara nodedb sorock sorock-0.13 hirnd aspen blixard arrow raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb-any raftpb eraftpb sorock-any blixard-any openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw' needed=1 ;;
        revert:--redb-logs-table) kind=text needed=1 ;;
        revert:--redb-conf-table) kind=text needed=1 ;;
        revert:--redb-codec) kind=choice choices='raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb raftpb eraftpb sorock blixard openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw' needed=1 ;;
        revert:--redb-group-pattern) kind=text needed=1 ;;
        revert:--redb-file-pattern) kind=text needed=1 ;;
        revert:--wal-dir) kind=directory needed=1 ;;
        revert:--color) kind=choice choices='auto always never' needed=1 ;;
        discard:--move-to | discard:--to | discard:--out) kind=directory needed=1 ;;
        discard:--allow-loss) kind=list choices='entries vote identity other-files contents all appended-at extensions unknown-fields commit-index vote-candidate stable-keys snapshot-marker entry-kind term hole groups superseded-records payloads other-tables state-machine stale-state-machine' is_optional=yes ;;
        discard:--lock-timeout) kind=text needed=1 ;;
        discard:--output | discard:--format) kind=choice choices='text json' needed=1 ;;
        discard:--progress) kind=choice choices='auto plain never' needed=1 ;;
        discard:--redb-layout) kind=path needed=1 ;;
        discard:--redb-schema) kind=choice choices='raft-boltdb mocra zlayer rivven tatara nodedb sorock sorock-0.13 hirnd aspen blixard arrow raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb-any raftpb eraftpb sorock-any blixard-any openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw' needed=1 ;;
        discard:--redb-logs-table) kind=text needed=1 ;;
        discard:--redb-conf-table) kind=text needed=1 ;;
        discard:--redb-codec) kind=choice choices='raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb raftpb eraftpb sorock blixard openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw' needed=1 ;;
        discard:--redb-group-pattern) kind=text needed=1 ;;
        discard:--redb-file-pattern) kind=text needed=1 ;;
        discard:--wal-dir) kind=directory needed=1 ;;
        discard:--color) kind=choice choices='auto always never' needed=1 ;;
        export:--prefix) kind=text needed=1 ;;
        export:--key) kind=text needed=1 ;;
        export:--before) kind=text needed=1 ;;
        export:--until) kind=text needed=1 ;;
        export:--base) kind=path needed=1 ;;
        export:--pause) kind=text needed=1 ;;
        export:--lock-timeout) kind=text needed=1 ;;
        export:--output | export:--format) kind=choice choices='json script' needed=1 ;;
        export:--progress) kind=choice choices='auto plain never' needed=1 ;;
        export:--redb-layout) kind=path needed=1 ;;
        export:--redb-schema) kind=choice choices='raft-boltdb mocra zlayer rivven tatara nodedb sorock sorock-0.13 hirnd aspen blixard arrow raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb-any raftpb eraftpb sorock-any blixard-any openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw' needed=1 ;;
        export:--redb-logs-table) kind=text needed=1 ;;
        export:--redb-conf-table) kind=text needed=1 ;;
        export:--redb-codec) kind=choice choices='raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb raftpb eraftpb sorock blixard openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw' needed=1 ;;
        export:--redb-group-pattern) kind=text needed=1 ;;
        export:--redb-file-pattern) kind=text needed=1 ;;
        export:--namespace) kind=text needed=1 ;;
        export:--revision) kind=text needed=1 ;;
        export:--wal-dir) kind=directory needed=1 ;;
        export:--color) kind=choice choices='auto always never' needed=1 ;;
        runbook:--nodes) kind=text needed=1 ;;
        runbook:--render) kind=choice choices='sh md ansible inventory' needed=1 ;;
        runbook:--keep) kind=text needed=1 ;;
        runbook:--patience) kind=text needed=1 ;;
        runbook:--in-use) kind=path needed=1 ;;
        runbook:--placeholder) kind=path needed=2 ;;
        runbook:--plan-for) kind=path needed=1 ;;
        runbook:--moved-to) kind=path needed=1 ;;
        runbook:--part) kind=choice choices='check state describe where plan tidy backup convert switch before-start back clean' needed=1 ;;
        runbook:--with-name) kind=text needed=1 ;;
        runbook:--with-data) kind=path needed=1 ;;
        runbook:--with-log) kind=path needed=1 ;;
        runbook:--with-new-log) kind=path needed=1 ;;
        runbook:--with-state) kind=path needed=1 ;;
        runbook:--with-schema) kind=text needed=1 ;;
        runbook:--with-file-format) kind=text needed=1 ;;
        runbook:--with-layout) kind=text needed=1 ;;
        runbook:--with-keys) kind=text needed=1 ;;
        runbook:--with-steps) kind=text needed=1 ;;
        runbook:--with-backups) kind=path needed=1 ;;
        runbook:--progress) kind=choice choices='auto plain never' needed=1 ;;
        runbook:--color) kind=choice choices='auto always never' needed=1 ;;
        bench:--workload) kind=list choices='A B C D E F G H I S' needed=1 ;;
        bench:--engine) kind=list choices='limit limit-joined limit-direct fastlog redb raft-engine fjall okaywal raft-log redb-shared redb-dedicated' needed=1 ;;
        bench:--value-size) kind=text needed=1 ;;
        bench:--durability) kind=list choices='-1 0 1' needed=1 ;;
        bench:--strategy) kind=list choices='disk-first mem-first' needed=1 ;;
        bench:--flush) kind=text needed=1 ;;
        bench:--job) kind=text needed=1 ;;
        bench:--rounds) kind=text needed=1 ;;
        bench:--seconds) kind=text needed=1 ;;
        bench:--log) kind=text needed=1 ;;
        bench:--go) kind=path needed=1 ;;
        bench:--dir) kind=directory needed=1 ;;
        bench:--report) kind=path needed=1 ;;
        bench:--cell) kind=text needed=1 ;;
        bench:--output | bench:--format) kind=choice choices='text json' needed=1 ;;
        bench:--progress) kind=choice choices='auto plain never' needed=1 ;;
        bench:--color) kind=choice choices='auto always never' needed=1 ;;
        formats:--output | formats:--format) kind=choice choices='text json' needed=1 ;;
        formats:--progress) kind=choice choices='auto plain never' needed=1 ;;
        formats:--color) kind=choice choices='auto always never' needed=1 ;;
        explain:--progress) kind=choice choices='auto plain never' needed=1 ;;
        explain:--color) kind=choice choices='auto always never' needed=1 ;;
        schema:--progress) kind=choice choices='auto plain never' needed=1 ;;
        schema:--color) kind=choice choices='auto always never' needed=1 ;;
        completions:--progress) kind=choice choices='auto plain never' needed=1 ;;
        completions:--color) kind=choice choices='auto always never' needed=1 ;;
        man:--progress) kind=choice choices='auto plain never' needed=1 ;;
        man:--color) kind=choice choices='auto always never' needed=1 ;;
        *:--data-dir | *:--out) kind=path needed=1 ;;
    esac
}

# Describes the argument of the command $1 at position $2.
_raftlog_argument() {
    kind='' choices=''
    case $1:$2 in
        :0) kind=choice choices='inspect show status dump ls get verify check migrate convert rollback compact backup restore diff simulate summary compare recover repair rewind apply revert discard export runbook bench formats explain schema completions man' ;;
        inspect:0) kind=path ;;
        dump:0) kind=path ;;
        ls:0) kind=path ;;
        ls:1) kind=text ;;
        get:0) kind=path ;;
        get:1) kind=text ;;
        verify:*) kind=path ;;
        migrate:0) kind=path ;;
        migrate:1) kind=path ;;
        rollback:0) kind=directory ;;
        compact:0) kind=path ;;
        backup:0) kind=path ;;
        backup:1) kind=path ;;
        restore:0) kind=path ;;
        restore:1) kind=path ;;
        diff:0) kind=path ;;
        diff:1) kind=path ;;
        simulate:0) kind=path ;;
        summary:0) kind=path ;;
        compare:*) kind=path ;;
        recover:*) kind=path ;;
        repair:0) kind=path ;;
        rewind:0) kind=path ;;
        apply:0) kind=path ;;
        apply:1) kind=path ;;
        revert:0) kind=path ;;
        discard:0) kind=path ;;
        export:0) kind=path ;;
        runbook:0) kind=choice choices='dkron-fastlog dkron-boltdb redb-to-fastlog consul-wal consul-boltdb nomad-wal nomad-boltdb vault-wal vault-boltdb' ;;
        explain:*) kind=choice choices='HardState R101 R102 R103 R104 R105 R106 R107 R108 R109 R110 R111 R112 R113 R114 R115 R116 R117 R118 R119 R120 R121 R122 R123 R124 R125 R126 R127 R128 R129 R130 R131 R132 R133 R134 R135 R136 R137 R138 R139 R140 S01 S02 S03 S04 S05 S06 S07 S08 S09 S10 S11 S12 S13 S14 S15 S16 S17 S18 adapter appended-at application archive base cancelled commit-index conversion disk-first durability entry entry-kind extensions fastlog finding findings group groups high hole in-place internal io kind layout layout-syntax live-copy locked loss low mem-first members mid mismatch node not-found ok old-files opaque other-tables partial payloads placeholder purge-mark questions redb redb-flags refused rejoin remedy revert rollback rollback-refused runbook schema scope segment snapshot snapshot-marker sole-voter space stable-keys stale-state-machine state-keys state-machine store strategy summary superseded-records sync term torn-write unknown unknown-fields unsupported usage verdict vote vote-candidate warnings' ;;
        schema:0) kind=choice choices='inspect verify migrate compact backup restore diff compare recover simulate repair formats bench summary rewind export apply revert discard ls get dump rollback' ;;
        completions:0) kind=choice choices='bash elvish fish powershell zsh' ;;
        man:0) kind=directory ;;
    esac
}

# Splits the line up to the cursor into `words`, without their quotes. Bash's own COMP_WORDS are also
# split at = and :. `kept` is how much of the last word bash leaves in place when it inserts a completion.
_raftlog_split() {
    local line=${COMP_LINE:0:COMP_POINT} word='' quote='' is_word='' before_quote=0 at char
    words=() kept=0
    for ((at = 0; at < ${#line}; at++)); do
        char=${line:at:1}
        if [[ $quote && $char == "$quote" ]]; then
            quote='' kept=$before_quote
        elif [[ $char == \\ && $quote != \' ]]; then
            at=$((at + 1)) is_word=yes
            word+=${line:at:1}
        elif [[ $quote ]]; then
            word+=$char
        elif [[ $char == [\"\'] ]]; then
            quote=$char is_word=yes before_quote=$kept
            kept=${#word}
        elif [[ $char == [[:space:]] ]]; then
            if [[ $is_word ]]; then words+=("$word"); fi
            word='' is_word='' kept=0
        else
            word+=$char is_word=yes
            if [[ ${COMP_WORDBREAKS-} == *"$char"* ]]; then kept=${#word}; fi
        fi
    done
    words+=("$word")
}

# Offers each of the words in $2 that continues the current word after the prefix $1.
_raftlog_offer() {
    local IFS=' ' choice
    for choice in $2; do
        choice=$1$choice
        if [[ $choice == "$current"* ]]; then COMPREPLY+=("${choice:kept}"); fi
    done
}

# Completes the value that `kind` and `choices` describe, after the prefix $1. Paths are left to bash,
# which knows how to quote them.
_raftlog_offer_value() {
    case $kind in
        choice) _raftlog_offer "$1" "$choices" ;;
        list) if [[ $current == *,* ]]; then _raftlog_offer "${current%,*}," "$choices"; else _raftlog_offer "$1" "$choices"; fi ;;
        directory) compopt -o dirnames ;;
        path) compopt -o default ;;
    esac
}

_raftlog() {
    local words kept command='' flags kind='' choices='' word
    # How many values the last flag still needs, and whether it can take one that it does not need.
    local needed=0 is_optional=''
    local position=0 are_flags_over='' is_redirected=''
    COMPREPLY=()
    _raftlog_split
    local current=${words[${#words[@]} - 1]}

    for word in "${words[@]:1:${#words[@]}-2}"; do
        if [[ $is_redirected ]]; then
            is_redirected=''
        elif [[ $word == *[\<\>] ]]; then
            is_redirected=yes
        elif ((needed > 0)); then
            needed=$((needed - 1))
        elif [[ $word == -- ]]; then
            are_flags_over=yes is_optional=''
        elif [[ $word == -?* && ! $are_flags_over ]]; then
            _raftlog_flag "$command" "$word"
        elif [[ $is_optional && " $choices " == *" ${word%%,*} "* ]]; then
            is_optional=''
        elif [[ $command ]]; then
            position=$((position + 1)) is_optional=''
        elif [[ $word != help ]]; then
            _raftlog_command "$word"
        fi
    done

    if [[ $is_redirected || $current == [\<\>]* ]]; then
        compopt -o default
    elif ((needed > 0)); then
        _raftlog_offer_value ''
    elif [[ $current == --*=* && ! $are_flags_over ]]; then
        _raftlog_flag "$command" "${current%%=*}"
        _raftlog_offer_value "${current%%=*}="
    elif [[ $current == -* && ! $are_flags_over ]]; then
        _raftlog_flags "$command"
        _raftlog_offer '' "$flags"
    else
        if [[ $is_optional && $choices ]]; then _raftlog_offer_value ''; fi
        if ((${#COMPREPLY[@]} > 0)); then return 0; fi
        _raftlog_argument "$command" "$position"
        if [[ $kind ]]; then
            _raftlog_offer_value ''
        elif [[ ! $are_flags_over ]]; then
            _raftlog_flags "$command"
            _raftlog_offer '' "$flags"
        fi
    fi
    return 0
}

complete -F _raftlog raftlog
