_raftlog() {
    local i cur prev opts cmd
    COMPREPLY=()
    if [[ "${BASH_VERSINFO[0]}" -ge 4 ]]; then
        cur="$2"
    else
        cur="${COMP_WORDS[COMP_CWORD]}"
    fi
    prev="$3"
    cmd=""
    opts=""

    for i in "${COMP_WORDS[@]:0:COMP_CWORD}"
    do
        case "${cmd},${i}" in
            ",$1")
                cmd="raftlog"
                ;;
            raftlog,apply)
                cmd="raftlog__subcmd__apply"
                ;;
            raftlog,backup)
                cmd="raftlog__subcmd__backup"
                ;;
            raftlog,bench)
                cmd="raftlog__subcmd__bench"
                ;;
            raftlog,check)
                cmd="raftlog__subcmd__verify"
                ;;
            raftlog,compact)
                cmd="raftlog__subcmd__compact"
                ;;
            raftlog,compare)
                cmd="raftlog__subcmd__compare"
                ;;
            raftlog,completions)
                cmd="raftlog__subcmd__completions"
                ;;
            raftlog,convert)
                cmd="raftlog__subcmd__migrate"
                ;;
            raftlog,diff)
                cmd="raftlog__subcmd__diff"
                ;;
            raftlog,discard)
                cmd="raftlog__subcmd__discard"
                ;;
            raftlog,dump)
                cmd="raftlog__subcmd__dump"
                ;;
            raftlog,explain)
                cmd="raftlog__subcmd__explain"
                ;;
            raftlog,export)
                cmd="raftlog__subcmd__export"
                ;;
            raftlog,formats)
                cmd="raftlog__subcmd__formats"
                ;;
            raftlog,get)
                cmd="raftlog__subcmd__get"
                ;;
            raftlog,inspect)
                cmd="raftlog__subcmd__inspect"
                ;;
            raftlog,ls)
                cmd="raftlog__subcmd__ls"
                ;;
            raftlog,man)
                cmd="raftlog__subcmd__man"
                ;;
            raftlog,migrate)
                cmd="raftlog__subcmd__migrate"
                ;;
            raftlog,recover)
                cmd="raftlog__subcmd__recover"
                ;;
            raftlog,repair)
                cmd="raftlog__subcmd__repair"
                ;;
            raftlog,restore)
                cmd="raftlog__subcmd__restore"
                ;;
            raftlog,revert)
                cmd="raftlog__subcmd__revert"
                ;;
            raftlog,rewind)
                cmd="raftlog__subcmd__rewind"
                ;;
            raftlog,runbook)
                cmd="raftlog__subcmd__runbook"
                ;;
            raftlog,schema)
                cmd="raftlog__subcmd__schema"
                ;;
            raftlog,show)
                cmd="raftlog__subcmd__inspect"
                ;;
            raftlog,simulate)
                cmd="raftlog__subcmd__simulate"
                ;;
            raftlog,status)
                cmd="raftlog__subcmd__inspect"
                ;;
            raftlog,summary)
                cmd="raftlog__subcmd__summary"
                ;;
            raftlog,verify)
                cmd="raftlog__subcmd__verify"
                ;;
            *)
                ;;
        esac
    done

    case "${cmd}" in
        raftlog)
            opts="-h -V --color --help --version inspect show status dump ls get verify check migrate convert compact backup restore diff simulate summary compare recover repair rewind apply revert discard export runbook bench formats explain schema completions man"
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 1 ]] ; then
                COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
                return 0
            fi
            case "${prev}" in
                --color)
                    COMPREPLY=($(compgen -W "auto always never" -- "${cur}"))
                    return 0
                    ;;
                *)
                    COMPREPLY=()
                    ;;
            esac
            COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
            return 0
            ;;
        raftlog__subcmd__apply)
            opts="-q -v -h --expect --at --also --set-aside --keep-in --allow-loss --dry-run --wal-dir --lock-timeout --output --json --progress --quiet --verbose --redb-layout --redb-schema --redb-logs-table --redb-conf-table --redb-codec --redb-group-pattern --redb-file-pattern --color --help"
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 2 ]] ; then
                COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
                return 0
            fi
            case "${prev}" in
                --expect)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --at)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --also)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --set-aside)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --keep-in)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --allow-loss)
                    COMPREPLY=($(compgen -W "entries vote identity all" -- "${cur}"))
                    return 0
                    ;;
                --wal-dir)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --lock-timeout)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --output)
                    COMPREPLY=($(compgen -W "text json" -- "${cur}"))
                    return 0
                    ;;
                --progress)
                    COMPREPLY=($(compgen -W "auto plain never" -- "${cur}"))
                    return 0
                    ;;
                --redb-layout)
                    local oldifs
                    if [ -n "${IFS+x}" ]; then
                        oldifs="$IFS"
                    fi
                    IFS=$'\n'
                    COMPREPLY=($(compgen -f "${cur}"))
                    if [ -n "${oldifs+x}" ]; then
                        IFS="$oldifs"
                    fi
                    if [[ "${BASH_VERSINFO[0]}" -ge 4 ]]; then
                        compopt -o filenames
                    fi
                    return 0
                    ;;
                --redb-schema)
                    COMPREPLY=($(compgen -W "raft-boltdb mocra zlayer rivven tatara nodedb sorock sorock-0.13 hirnd aspen blixard arrow raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb-any raftpb eraftpb sorock-any blixard-any openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw" -- "${cur}"))
                    return 0
                    ;;
                --redb-logs-table)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-conf-table)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-codec)
                    COMPREPLY=($(compgen -W "raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb raftpb eraftpb sorock blixard openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw" -- "${cur}"))
                    return 0
                    ;;
                --redb-group-pattern)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-file-pattern)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --color)
                    COMPREPLY=($(compgen -W "auto always never" -- "${cur}"))
                    return 0
                    ;;
                *)
                    COMPREPLY=()
                    ;;
            esac
            COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
            return 0
            ;;
        raftlog__subcmd__backup)
            opts="-q -v -h --data-dir --out --compression --alone --exclude --live --pause --dry-run --yes --wal-dir --lock-timeout --output --json --progress --quiet --verbose --redb-layout --redb-schema --redb-logs-table --redb-conf-table --redb-codec --redb-group-pattern --redb-file-pattern --color --help"
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 2 ]] ; then
                COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
                return 0
            fi
            case "${prev}" in
                --data-dir)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --out)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --compression)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --exclude)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --pause)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --wal-dir)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --lock-timeout)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --output)
                    COMPREPLY=($(compgen -W "text json" -- "${cur}"))
                    return 0
                    ;;
                --progress)
                    COMPREPLY=($(compgen -W "auto plain never" -- "${cur}"))
                    return 0
                    ;;
                --redb-layout)
                    local oldifs
                    if [ -n "${IFS+x}" ]; then
                        oldifs="$IFS"
                    fi
                    IFS=$'\n'
                    COMPREPLY=($(compgen -f "${cur}"))
                    if [ -n "${oldifs+x}" ]; then
                        IFS="$oldifs"
                    fi
                    if [[ "${BASH_VERSINFO[0]}" -ge 4 ]]; then
                        compopt -o filenames
                    fi
                    return 0
                    ;;
                --redb-schema)
                    COMPREPLY=($(compgen -W "raft-boltdb mocra zlayer rivven tatara nodedb sorock sorock-0.13 hirnd aspen blixard arrow raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb-any raftpb eraftpb sorock-any blixard-any openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw" -- "${cur}"))
                    return 0
                    ;;
                --redb-logs-table)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-conf-table)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-codec)
                    COMPREPLY=($(compgen -W "raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb raftpb eraftpb sorock blixard openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw" -- "${cur}"))
                    return 0
                    ;;
                --redb-group-pattern)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-file-pattern)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --color)
                    COMPREPLY=($(compgen -W "auto always never" -- "${cur}"))
                    return 0
                    ;;
                *)
                    COMPREPLY=()
                    ;;
            esac
            COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
            return 0
            ;;
        raftlog__subcmd__bench)
            opts="-q -v -h --workload --engine --value-size --durability --strategy --flush --jobs --job --ageing --rounds --seconds --log --go --dir --report --cell --output --json --progress --quiet --verbose --color --help"
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 2 ]] ; then
                COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
                return 0
            fi
            case "${prev}" in
                --workload)
                    COMPREPLY=($(compgen -W "A B C D E F G H I S" -- "${cur}"))
                    return 0
                    ;;
                --engine)
                    COMPREPLY=($(compgen -W "limit limit-joined limit-direct fastlog redb raft-engine fjall okaywal raft-log redb-shared redb-dedicated" -- "${cur}"))
                    return 0
                    ;;
                --value-size)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --durability)
                    COMPREPLY=($(compgen -W "-1 0 1" -- "${cur}"))
                    return 0
                    ;;
                --strategy)
                    COMPREPLY=($(compgen -W "disk-first mem-first" -- "${cur}"))
                    return 0
                    ;;
                --flush)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --job)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --rounds)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --seconds)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --log)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --go)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --dir)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --report)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --cell)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --output)
                    COMPREPLY=($(compgen -W "text json" -- "${cur}"))
                    return 0
                    ;;
                --progress)
                    COMPREPLY=($(compgen -W "auto plain never" -- "${cur}"))
                    return 0
                    ;;
                --color)
                    COMPREPLY=($(compgen -W "auto always never" -- "${cur}"))
                    return 0
                    ;;
                *)
                    COMPREPLY=()
                    ;;
            esac
            COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
            return 0
            ;;
        raftlog__subcmd__compact)
            opts="-q -v -h --out --in-place --allow-loss --accept --dry-run --yes --wal-dir --lock-timeout --output --json --progress --quiet --verbose --redb-layout --redb-schema --redb-logs-table --redb-conf-table --redb-codec --redb-group-pattern --redb-file-pattern --color --help"
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 2 ]] ; then
                COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
                return 0
            fi
            case "${prev}" in
                --out)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --allow-loss)
                    COMPREPLY=($(compgen -W "appended-at extensions unknown-fields commit-index vote-candidate stable-keys snapshot-marker entry-kind term hole groups superseded-records payloads other-tables state-machine stale-state-machine" -- "${cur}"))
                    return 0
                    ;;
                --accept)
                    COMPREPLY=($(compgen -W "R102 R105 R106 R107 R108 R109 R113 R118" -- "${cur}"))
                    return 0
                    ;;
                --wal-dir)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --lock-timeout)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --output)
                    COMPREPLY=($(compgen -W "text json" -- "${cur}"))
                    return 0
                    ;;
                --progress)
                    COMPREPLY=($(compgen -W "auto plain never" -- "${cur}"))
                    return 0
                    ;;
                --redb-layout)
                    local oldifs
                    if [ -n "${IFS+x}" ]; then
                        oldifs="$IFS"
                    fi
                    IFS=$'\n'
                    COMPREPLY=($(compgen -f "${cur}"))
                    if [ -n "${oldifs+x}" ]; then
                        IFS="$oldifs"
                    fi
                    if [[ "${BASH_VERSINFO[0]}" -ge 4 ]]; then
                        compopt -o filenames
                    fi
                    return 0
                    ;;
                --redb-schema)
                    COMPREPLY=($(compgen -W "raft-boltdb mocra zlayer rivven tatara nodedb sorock sorock-0.13 hirnd aspen blixard arrow raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb-any raftpb eraftpb sorock-any blixard-any openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw" -- "${cur}"))
                    return 0
                    ;;
                --redb-logs-table)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-conf-table)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-codec)
                    COMPREPLY=($(compgen -W "raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb raftpb eraftpb sorock blixard openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw" -- "${cur}"))
                    return 0
                    ;;
                --redb-group-pattern)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-file-pattern)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --color)
                    COMPREPLY=($(compgen -W "auto always never" -- "${cur}"))
                    return 0
                    ;;
                *)
                    COMPREPLY=()
                    ;;
            esac
            COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
            return 0
            ;;
        raftlog__subcmd__compare)
            opts="-q -v -h --group --unnamed --wal-dir --lock-timeout --output --json --progress --quiet --verbose --redb-layout --redb-schema --redb-logs-table --redb-conf-table --redb-codec --redb-group-pattern --redb-file-pattern --color --help"
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 2 ]] ; then
                COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
                return 0
            fi
            case "${prev}" in
                --group)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --wal-dir)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --lock-timeout)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --output)
                    COMPREPLY=($(compgen -W "text json" -- "${cur}"))
                    return 0
                    ;;
                --progress)
                    COMPREPLY=($(compgen -W "auto plain never" -- "${cur}"))
                    return 0
                    ;;
                --redb-layout)
                    local oldifs
                    if [ -n "${IFS+x}" ]; then
                        oldifs="$IFS"
                    fi
                    IFS=$'\n'
                    COMPREPLY=($(compgen -f "${cur}"))
                    if [ -n "${oldifs+x}" ]; then
                        IFS="$oldifs"
                    fi
                    if [[ "${BASH_VERSINFO[0]}" -ge 4 ]]; then
                        compopt -o filenames
                    fi
                    return 0
                    ;;
                --redb-schema)
                    COMPREPLY=($(compgen -W "raft-boltdb mocra zlayer rivven tatara nodedb sorock sorock-0.13 hirnd aspen blixard arrow raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb-any raftpb eraftpb sorock-any blixard-any openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw" -- "${cur}"))
                    return 0
                    ;;
                --redb-logs-table)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-conf-table)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-codec)
                    COMPREPLY=($(compgen -W "raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb raftpb eraftpb sorock blixard openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw" -- "${cur}"))
                    return 0
                    ;;
                --redb-group-pattern)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-file-pattern)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --color)
                    COMPREPLY=($(compgen -W "auto always never" -- "${cur}"))
                    return 0
                    ;;
                *)
                    COMPREPLY=()
                    ;;
            esac
            COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
            return 0
            ;;
        raftlog__subcmd__completions)
            opts="-h --color --help bash elvish fish powershell zsh"
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 2 ]] ; then
                COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
                return 0
            fi
            case "${prev}" in
                --color)
                    COMPREPLY=($(compgen -W "auto always never" -- "${cur}"))
                    return 0
                    ;;
                *)
                    COMPREPLY=()
                    ;;
            esac
            COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
            return 0
            ;;
        raftlog__subcmd__diff)
            opts="-q -v -h --group --unnamed --index --ignore --live --pause --alone --reading --wal-dir --lock-timeout --output --json --progress --quiet --verbose --redb-layout --redb-schema --redb-logs-table --redb-conf-table --redb-codec --redb-group-pattern --redb-file-pattern --color --help"
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 2 ]] ; then
                COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
                return 0
            fi
            case "${prev}" in
                --group)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --index)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --ignore)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --pause)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --reading)
                    COMPREPLY=($(compgen -W "meant loader" -- "${cur}"))
                    return 0
                    ;;
                --wal-dir)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --lock-timeout)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --output)
                    COMPREPLY=($(compgen -W "text json" -- "${cur}"))
                    return 0
                    ;;
                --progress)
                    COMPREPLY=($(compgen -W "auto plain never" -- "${cur}"))
                    return 0
                    ;;
                --redb-layout)
                    local oldifs
                    if [ -n "${IFS+x}" ]; then
                        oldifs="$IFS"
                    fi
                    IFS=$'\n'
                    COMPREPLY=($(compgen -f "${cur}"))
                    if [ -n "${oldifs+x}" ]; then
                        IFS="$oldifs"
                    fi
                    if [[ "${BASH_VERSINFO[0]}" -ge 4 ]]; then
                        compopt -o filenames
                    fi
                    return 0
                    ;;
                --redb-schema)
                    COMPREPLY=($(compgen -W "raft-boltdb mocra zlayer rivven tatara nodedb sorock sorock-0.13 hirnd aspen blixard arrow raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb-any raftpb eraftpb sorock-any blixard-any openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw" -- "${cur}"))
                    return 0
                    ;;
                --redb-logs-table)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-conf-table)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-codec)
                    COMPREPLY=($(compgen -W "raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb raftpb eraftpb sorock blixard openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw" -- "${cur}"))
                    return 0
                    ;;
                --redb-group-pattern)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-file-pattern)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --color)
                    COMPREPLY=($(compgen -W "auto always never" -- "${cur}"))
                    return 0
                    ;;
                *)
                    COMPREPLY=()
                    ;;
            esac
            COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
            return 0
            ;;
        raftlog__subcmd__discard)
            opts="-q -v -h --unfinished-snapshots --to --allow-loss --dry-run --wal-dir --lock-timeout --output --json --progress --quiet --verbose --redb-layout --redb-schema --redb-logs-table --redb-conf-table --redb-codec --redb-group-pattern --redb-file-pattern --color --help"
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 2 ]] ; then
                COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
                return 0
            fi
            case "${prev}" in
                --to)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --allow-loss)
                    COMPREPLY=($(compgen -W "entries vote identity all" -- "${cur}"))
                    return 0
                    ;;
                --wal-dir)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --lock-timeout)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --output)
                    COMPREPLY=($(compgen -W "text json" -- "${cur}"))
                    return 0
                    ;;
                --progress)
                    COMPREPLY=($(compgen -W "auto plain never" -- "${cur}"))
                    return 0
                    ;;
                --redb-layout)
                    local oldifs
                    if [ -n "${IFS+x}" ]; then
                        oldifs="$IFS"
                    fi
                    IFS=$'\n'
                    COMPREPLY=($(compgen -f "${cur}"))
                    if [ -n "${oldifs+x}" ]; then
                        IFS="$oldifs"
                    fi
                    if [[ "${BASH_VERSINFO[0]}" -ge 4 ]]; then
                        compopt -o filenames
                    fi
                    return 0
                    ;;
                --redb-schema)
                    COMPREPLY=($(compgen -W "raft-boltdb mocra zlayer rivven tatara nodedb sorock sorock-0.13 hirnd aspen blixard arrow raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb-any raftpb eraftpb sorock-any blixard-any openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw" -- "${cur}"))
                    return 0
                    ;;
                --redb-logs-table)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-conf-table)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-codec)
                    COMPREPLY=($(compgen -W "raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb raftpb eraftpb sorock blixard openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw" -- "${cur}"))
                    return 0
                    ;;
                --redb-group-pattern)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-file-pattern)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --color)
                    COMPREPLY=($(compgen -W "auto always never" -- "${cur}"))
                    return 0
                    ;;
                *)
                    COMPREPLY=()
                    ;;
            esac
            COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
            return 0
            ;;
        raftlog__subcmd__dump)
            opts="-n -f -q -v -h --hardstate --state --entries --group --unnamed --index --from --to --tail --last --term --kind --grep --key --prefix --since --until --first --limit --follow --live --pause --alone --reading --wal-dir --lock-timeout --output --json --progress --quiet --verbose --payload --redb-layout --redb-schema --redb-logs-table --redb-conf-table --redb-codec --redb-group-pattern --redb-file-pattern --color --help"
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 2 ]] ; then
                COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
                return 0
            fi
            case "${prev}" in
                --group)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --index)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --from)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --to)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --last)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --tail)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                -n)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --term)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --kind)
                    COMPREPLY=($(compgen -W "command noop barrier configuration add-peer remove-peer conf-change conf-change-v2 unknown" -- "${cur}"))
                    return 0
                    ;;
                --grep)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --key)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --prefix)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --since)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --until)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --limit)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --first)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --pause)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --reading)
                    COMPREPLY=($(compgen -W "meant loader" -- "${cur}"))
                    return 0
                    ;;
                --wal-dir)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --lock-timeout)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --output)
                    COMPREPLY=($(compgen -W "text json jsonl csv" -- "${cur}"))
                    return 0
                    ;;
                --progress)
                    COMPREPLY=($(compgen -W "auto plain never" -- "${cur}"))
                    return 0
                    ;;
                --payload)
                    COMPREPLY=($(compgen -W "none digest hex base64 utf8 auto readable" -- "${cur}"))
                    return 0
                    ;;
                --redb-layout)
                    local oldifs
                    if [ -n "${IFS+x}" ]; then
                        oldifs="$IFS"
                    fi
                    IFS=$'\n'
                    COMPREPLY=($(compgen -f "${cur}"))
                    if [ -n "${oldifs+x}" ]; then
                        IFS="$oldifs"
                    fi
                    if [[ "${BASH_VERSINFO[0]}" -ge 4 ]]; then
                        compopt -o filenames
                    fi
                    return 0
                    ;;
                --redb-schema)
                    COMPREPLY=($(compgen -W "raft-boltdb mocra zlayer rivven tatara nodedb sorock sorock-0.13 hirnd aspen blixard arrow raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb-any raftpb eraftpb sorock-any blixard-any openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw" -- "${cur}"))
                    return 0
                    ;;
                --redb-logs-table)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-conf-table)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-codec)
                    COMPREPLY=($(compgen -W "raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb raftpb eraftpb sorock blixard openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw" -- "${cur}"))
                    return 0
                    ;;
                --redb-group-pattern)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-file-pattern)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --color)
                    COMPREPLY=($(compgen -W "auto always never" -- "${cur}"))
                    return 0
                    ;;
                *)
                    COMPREPLY=()
                    ;;
            esac
            COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
            return 0
            ;;
        raftlog__subcmd__explain)
            opts="-h --color --help"
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 2 ]] ; then
                COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
                return 0
            fi
            case "${prev}" in
                --color)
                    COMPREPLY=($(compgen -W "auto always never" -- "${cur}"))
                    return 0
                    ;;
                *)
                    COMPREPLY=()
                    ;;
            esac
            COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
            return 0
            ;;
        raftlog__subcmd__export)
            opts="-q -v -h --prefix --key --namespace --overwrite --before --until --revision --base --escaped --live --pause --wal-dir --lock-timeout --output --json --progress --quiet --verbose --redb-layout --redb-schema --redb-logs-table --redb-conf-table --redb-codec --redb-group-pattern --redb-file-pattern --color --help"
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 2 ]] ; then
                COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
                return 0
            fi
            case "${prev}" in
                --prefix)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --key)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --namespace)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --before)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --until)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --revision)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --base)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --pause)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --wal-dir)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --lock-timeout)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --output)
                    COMPREPLY=($(compgen -W "json script" -- "${cur}"))
                    return 0
                    ;;
                --progress)
                    COMPREPLY=($(compgen -W "auto plain never" -- "${cur}"))
                    return 0
                    ;;
                --redb-layout)
                    local oldifs
                    if [ -n "${IFS+x}" ]; then
                        oldifs="$IFS"
                    fi
                    IFS=$'\n'
                    COMPREPLY=($(compgen -f "${cur}"))
                    if [ -n "${oldifs+x}" ]; then
                        IFS="$oldifs"
                    fi
                    if [[ "${BASH_VERSINFO[0]}" -ge 4 ]]; then
                        compopt -o filenames
                    fi
                    return 0
                    ;;
                --redb-schema)
                    COMPREPLY=($(compgen -W "raft-boltdb mocra zlayer rivven tatara nodedb sorock sorock-0.13 hirnd aspen blixard arrow raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb-any raftpb eraftpb sorock-any blixard-any openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw" -- "${cur}"))
                    return 0
                    ;;
                --redb-logs-table)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-conf-table)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-codec)
                    COMPREPLY=($(compgen -W "raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb raftpb eraftpb sorock blixard openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw" -- "${cur}"))
                    return 0
                    ;;
                --redb-group-pattern)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-file-pattern)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --color)
                    COMPREPLY=($(compgen -W "auto always never" -- "${cur}"))
                    return 0
                    ;;
                *)
                    COMPREPLY=()
                    ;;
            esac
            COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
            return 0
            ;;
        raftlog__subcmd__formats)
            opts="-h --output --json --color --help"
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 2 ]] ; then
                COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
                return 0
            fi
            case "${prev}" in
                --output)
                    COMPREPLY=($(compgen -W "text json" -- "${cur}"))
                    return 0
                    ;;
                --color)
                    COMPREPLY=($(compgen -W "auto always never" -- "${cur}"))
                    return 0
                    ;;
                *)
                    COMPREPLY=()
                    ;;
            esac
            COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
            return 0
            ;;
        raftlog__subcmd__get)
            opts="-q -v -h --before --until --revision --base --escaped --live --pause --wal-dir --lock-timeout --output --json --progress --quiet --verbose --redb-layout --redb-schema --redb-logs-table --redb-conf-table --redb-codec --redb-group-pattern --redb-file-pattern --color --help"
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 2 ]] ; then
                COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
                return 0
            fi
            case "${prev}" in
                --before)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --until)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --revision)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --base)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --pause)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --wal-dir)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --lock-timeout)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --output)
                    COMPREPLY=($(compgen -W "text json" -- "${cur}"))
                    return 0
                    ;;
                --progress)
                    COMPREPLY=($(compgen -W "auto plain never" -- "${cur}"))
                    return 0
                    ;;
                --redb-layout)
                    local oldifs
                    if [ -n "${IFS+x}" ]; then
                        oldifs="$IFS"
                    fi
                    IFS=$'\n'
                    COMPREPLY=($(compgen -f "${cur}"))
                    if [ -n "${oldifs+x}" ]; then
                        IFS="$oldifs"
                    fi
                    if [[ "${BASH_VERSINFO[0]}" -ge 4 ]]; then
                        compopt -o filenames
                    fi
                    return 0
                    ;;
                --redb-schema)
                    COMPREPLY=($(compgen -W "raft-boltdb mocra zlayer rivven tatara nodedb sorock sorock-0.13 hirnd aspen blixard arrow raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb-any raftpb eraftpb sorock-any blixard-any openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw" -- "${cur}"))
                    return 0
                    ;;
                --redb-logs-table)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-conf-table)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-codec)
                    COMPREPLY=($(compgen -W "raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb raftpb eraftpb sorock blixard openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw" -- "${cur}"))
                    return 0
                    ;;
                --redb-group-pattern)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-file-pattern)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --color)
                    COMPREPLY=($(compgen -W "auto always never" -- "${cur}"))
                    return 0
                    ;;
                *)
                    COMPREPLY=()
                    ;;
            esac
            COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
            return 0
            ;;
        raftlog__subcmd__inspect)
            opts="-n -f -q -v -h --entries --state --records --stats --group --unnamed --index --from --to --tail --last --term --kind --grep --key --prefix --since --until --first --limit --follow --payload --live --pause --alone --reading --wal-dir --lock-timeout --output --json --progress --quiet --verbose --layout --redb-layout --redb-schema --redb-logs-table --redb-conf-table --redb-codec --redb-group-pattern --redb-file-pattern --color --help"
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 2 ]] ; then
                COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
                return 0
            fi
            case "${prev}" in
                --group)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --index)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --from)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --to)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --last)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --tail)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                -n)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --term)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --kind)
                    COMPREPLY=($(compgen -W "command noop barrier configuration add-peer remove-peer conf-change conf-change-v2 unknown" -- "${cur}"))
                    return 0
                    ;;
                --grep)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --key)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --prefix)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --since)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --until)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --limit)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --first)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --payload)
                    COMPREPLY=($(compgen -W "none digest hex base64 utf8 auto readable" -- "${cur}"))
                    return 0
                    ;;
                --pause)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --reading)
                    COMPREPLY=($(compgen -W "meant loader" -- "${cur}"))
                    return 0
                    ;;
                --wal-dir)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --lock-timeout)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --output)
                    COMPREPLY=($(compgen -W "text json jsonl csv" -- "${cur}"))
                    return 0
                    ;;
                --progress)
                    COMPREPLY=($(compgen -W "auto plain never" -- "${cur}"))
                    return 0
                    ;;
                --redb-layout)
                    local oldifs
                    if [ -n "${IFS+x}" ]; then
                        oldifs="$IFS"
                    fi
                    IFS=$'\n'
                    COMPREPLY=($(compgen -f "${cur}"))
                    if [ -n "${oldifs+x}" ]; then
                        IFS="$oldifs"
                    fi
                    if [[ "${BASH_VERSINFO[0]}" -ge 4 ]]; then
                        compopt -o filenames
                    fi
                    return 0
                    ;;
                --redb-schema)
                    COMPREPLY=($(compgen -W "raft-boltdb mocra zlayer rivven tatara nodedb sorock sorock-0.13 hirnd aspen blixard arrow raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb-any raftpb eraftpb sorock-any blixard-any openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw" -- "${cur}"))
                    return 0
                    ;;
                --redb-logs-table)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-conf-table)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-codec)
                    COMPREPLY=($(compgen -W "raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb raftpb eraftpb sorock blixard openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw" -- "${cur}"))
                    return 0
                    ;;
                --redb-group-pattern)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-file-pattern)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --color)
                    COMPREPLY=($(compgen -W "auto always never" -- "${cur}"))
                    return 0
                    ;;
                *)
                    COMPREPLY=()
                    ;;
            esac
            COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
            return 0
            ;;
        raftlog__subcmd__ls)
            opts="-l -q -v -h --long --before --until --revision --base --escaped --live --pause --wal-dir --lock-timeout --output --json --progress --quiet --verbose --redb-layout --redb-schema --redb-logs-table --redb-conf-table --redb-codec --redb-group-pattern --redb-file-pattern --color --help"
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 2 ]] ; then
                COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
                return 0
            fi
            case "${prev}" in
                --before)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --until)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --revision)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --base)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --pause)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --wal-dir)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --lock-timeout)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --output)
                    COMPREPLY=($(compgen -W "text json jsonl csv" -- "${cur}"))
                    return 0
                    ;;
                --progress)
                    COMPREPLY=($(compgen -W "auto plain never" -- "${cur}"))
                    return 0
                    ;;
                --redb-layout)
                    local oldifs
                    if [ -n "${IFS+x}" ]; then
                        oldifs="$IFS"
                    fi
                    IFS=$'\n'
                    COMPREPLY=($(compgen -f "${cur}"))
                    if [ -n "${oldifs+x}" ]; then
                        IFS="$oldifs"
                    fi
                    if [[ "${BASH_VERSINFO[0]}" -ge 4 ]]; then
                        compopt -o filenames
                    fi
                    return 0
                    ;;
                --redb-schema)
                    COMPREPLY=($(compgen -W "raft-boltdb mocra zlayer rivven tatara nodedb sorock sorock-0.13 hirnd aspen blixard arrow raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb-any raftpb eraftpb sorock-any blixard-any openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw" -- "${cur}"))
                    return 0
                    ;;
                --redb-logs-table)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-conf-table)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-codec)
                    COMPREPLY=($(compgen -W "raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb raftpb eraftpb sorock blixard openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw" -- "${cur}"))
                    return 0
                    ;;
                --redb-group-pattern)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-file-pattern)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --color)
                    COMPREPLY=($(compgen -W "auto always never" -- "${cur}"))
                    return 0
                    ;;
                *)
                    COMPREPLY=()
                    ;;
            esac
            COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
            return 0
            ;;
        raftlog__subcmd__man)
            opts="-h --color --help"
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 2 ]] ; then
                COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
                return 0
            fi
            case "${prev}" in
                --color)
                    COMPREPLY=($(compgen -W "auto always never" -- "${cur}"))
                    return 0
                    ;;
                *)
                    COMPREPLY=()
                    ;;
            esac
            COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
            return 0
            ;;
        raftlog__subcmd__migrate)
            opts="-q -v -h --in-place --group-of --from --to --group --unnamed --allow-loss --accept --raft-duration --durability --time-form --dry-run --yes --alone --reading --wal-dir --lock-timeout --output --json --progress --quiet --verbose --other-tables-to --other-tables-from --to-redb-schema --redb-format --redb-key --redb-layout --redb-schema --redb-logs-table --redb-conf-table --redb-codec --redb-group-pattern --redb-file-pattern --color --help"
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 2 ]] ; then
                COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
                return 0
            fi
            case "${prev}" in
                --group-of)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --from)
                    COMPREPLY=($(compgen -W "redb fastlog boltdb raft-fastlog raft-wal etcd-wal raft-engine rocksdb dgraph d-engine pebble badger lmdb dqlite" -- "${cur}"))
                    return 0
                    ;;
                --to)
                    COMPREPLY=($(compgen -W "redb fastlog boltdb raft-fastlog raft-wal raft-engine" -- "${cur}"))
                    return 0
                    ;;
                --group)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --allow-loss)
                    COMPREPLY=($(compgen -W "appended-at extensions unknown-fields commit-index vote-candidate stable-keys snapshot-marker entry-kind term hole groups superseded-records payloads other-tables state-machine stale-state-machine" -- "${cur}"))
                    return 0
                    ;;
                --accept)
                    COMPREPLY=($(compgen -W "R102 R105 R106 R107 R108 R109 R113 R118" -- "${cur}"))
                    return 0
                    ;;
                --durability)
                    COMPREPLY=($(compgen -W "-1 0 1" -- "${cur}"))
                    return 0
                    ;;
                --raft-duration)
                    COMPREPLY=($(compgen -W "-1 0 1" -- "${cur}"))
                    return 0
                    ;;
                --time-form)
                    COMPREPLY=($(compgen -W "old new" -- "${cur}"))
                    return 0
                    ;;
                --reading)
                    COMPREPLY=($(compgen -W "meant loader" -- "${cur}"))
                    return 0
                    ;;
                --wal-dir)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --lock-timeout)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --output)
                    COMPREPLY=($(compgen -W "text json" -- "${cur}"))
                    return 0
                    ;;
                --progress)
                    COMPREPLY=($(compgen -W "auto plain never" -- "${cur}"))
                    return 0
                    ;;
                --other-tables-to)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --other-tables-from)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --to-redb-schema)
                    COMPREPLY=($(compgen -W "raft-boltdb mocra zlayer rivven tatara nodedb sorock sorock-0.13 hirnd aspen blixard arrow raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb-any raftpb eraftpb sorock-any blixard-any openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw" -- "${cur}"))
                    return 0
                    ;;
                --redb-format)
                    COMPREPLY=($(compgen -W "2 3" -- "${cur}"))
                    return 0
                    ;;
                --redb-key)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-layout)
                    local oldifs
                    if [ -n "${IFS+x}" ]; then
                        oldifs="$IFS"
                    fi
                    IFS=$'\n'
                    COMPREPLY=($(compgen -f "${cur}"))
                    if [ -n "${oldifs+x}" ]; then
                        IFS="$oldifs"
                    fi
                    if [[ "${BASH_VERSINFO[0]}" -ge 4 ]]; then
                        compopt -o filenames
                    fi
                    return 0
                    ;;
                --redb-schema)
                    COMPREPLY=($(compgen -W "raft-boltdb mocra zlayer rivven tatara nodedb sorock sorock-0.13 hirnd aspen blixard arrow raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb-any raftpb eraftpb sorock-any blixard-any openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw" -- "${cur}"))
                    return 0
                    ;;
                --redb-logs-table)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-conf-table)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-codec)
                    COMPREPLY=($(compgen -W "raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb raftpb eraftpb sorock blixard openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw" -- "${cur}"))
                    return 0
                    ;;
                --redb-group-pattern)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-file-pattern)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --color)
                    COMPREPLY=($(compgen -W "auto always never" -- "${cur}"))
                    return 0
                    ;;
                *)
                    COMPREPLY=()
                    ;;
            esac
            COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
            return 0
            ;;
        raftlog__subcmd__recover)
            opts="-q -v -h --write --copy-log --allow-loss --member --address --server --group --unnamed --wal-dir --lock-timeout --output --json --progress --quiet --verbose --redb-layout --redb-schema --redb-logs-table --redb-conf-table --redb-codec --redb-group-pattern --redb-file-pattern --color --help"
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 2 ]] ; then
                COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
                return 0
            fi
            case "${prev}" in
                --member)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --address)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --server)
                    COMPREPLY=($(compgen -W "dkron consul nomad vault openbao" -- "${cur}"))
                    return 0
                    ;;
                --group)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --wal-dir)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --lock-timeout)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --output)
                    COMPREPLY=($(compgen -W "text json" -- "${cur}"))
                    return 0
                    ;;
                --progress)
                    COMPREPLY=($(compgen -W "auto plain never" -- "${cur}"))
                    return 0
                    ;;
                --redb-layout)
                    local oldifs
                    if [ -n "${IFS+x}" ]; then
                        oldifs="$IFS"
                    fi
                    IFS=$'\n'
                    COMPREPLY=($(compgen -f "${cur}"))
                    if [ -n "${oldifs+x}" ]; then
                        IFS="$oldifs"
                    fi
                    if [[ "${BASH_VERSINFO[0]}" -ge 4 ]]; then
                        compopt -o filenames
                    fi
                    return 0
                    ;;
                --redb-schema)
                    COMPREPLY=($(compgen -W "raft-boltdb mocra zlayer rivven tatara nodedb sorock sorock-0.13 hirnd aspen blixard arrow raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb-any raftpb eraftpb sorock-any blixard-any openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw" -- "${cur}"))
                    return 0
                    ;;
                --redb-logs-table)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-conf-table)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-codec)
                    COMPREPLY=($(compgen -W "raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb raftpb eraftpb sorock blixard openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw" -- "${cur}"))
                    return 0
                    ;;
                --redb-group-pattern)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-file-pattern)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --color)
                    COMPREPLY=($(compgen -W "auto always never" -- "${cur}"))
                    return 0
                    ;;
                *)
                    COMPREPLY=()
                    ;;
            esac
            COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
            return 0
            ;;
        raftlog__subcmd__repair)
            opts="-q -v -h --out --in-place --base --sole-voter --remedy --member --allow-loss --from --dry-run --yes --wal-dir --lock-timeout --output --json --progress --quiet --verbose --redb-layout --redb-schema --redb-logs-table --redb-conf-table --redb-codec --redb-group-pattern --redb-file-pattern --color --help"
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 2 ]] ; then
                COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
                return 0
            fi
            case "${prev}" in
                --out)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --base)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --remedy)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --member)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --allow-loss)
                    COMPREPLY=($(compgen -W "entries vote identity all" -- "${cur}"))
                    return 0
                    ;;
                --from)
                    COMPREPLY=($(compgen -W "redb fastlog boltdb raft-fastlog raft-wal etcd-wal raft-engine rocksdb dgraph d-engine pebble badger lmdb dqlite" -- "${cur}"))
                    return 0
                    ;;
                --wal-dir)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --lock-timeout)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --output)
                    COMPREPLY=($(compgen -W "text json" -- "${cur}"))
                    return 0
                    ;;
                --progress)
                    COMPREPLY=($(compgen -W "auto plain never" -- "${cur}"))
                    return 0
                    ;;
                --redb-layout)
                    local oldifs
                    if [ -n "${IFS+x}" ]; then
                        oldifs="$IFS"
                    fi
                    IFS=$'\n'
                    COMPREPLY=($(compgen -f "${cur}"))
                    if [ -n "${oldifs+x}" ]; then
                        IFS="$oldifs"
                    fi
                    if [[ "${BASH_VERSINFO[0]}" -ge 4 ]]; then
                        compopt -o filenames
                    fi
                    return 0
                    ;;
                --redb-schema)
                    COMPREPLY=($(compgen -W "raft-boltdb mocra zlayer rivven tatara nodedb sorock sorock-0.13 hirnd aspen blixard arrow raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb-any raftpb eraftpb sorock-any blixard-any openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw" -- "${cur}"))
                    return 0
                    ;;
                --redb-logs-table)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-conf-table)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-codec)
                    COMPREPLY=($(compgen -W "raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb raftpb eraftpb sorock blixard openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw" -- "${cur}"))
                    return 0
                    ;;
                --redb-group-pattern)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-file-pattern)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --color)
                    COMPREPLY=($(compgen -W "auto always never" -- "${cur}"))
                    return 0
                    ;;
                *)
                    COMPREPLY=()
                    ;;
            esac
            COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
            return 0
            ;;
        raftlog__subcmd__restore)
            opts="-q -v -h --in-place --allow-loss --dry-run --yes --wal-dir --lock-timeout --output --json --progress --quiet --verbose --redb-layout --redb-schema --redb-logs-table --redb-conf-table --redb-codec --redb-group-pattern --redb-file-pattern --color --help"
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 2 ]] ; then
                COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
                return 0
            fi
            case "${prev}" in
                --allow-loss)
                    COMPREPLY=($(compgen -W "entries vote identity all" -- "${cur}"))
                    return 0
                    ;;
                --wal-dir)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --lock-timeout)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --output)
                    COMPREPLY=($(compgen -W "text json" -- "${cur}"))
                    return 0
                    ;;
                --progress)
                    COMPREPLY=($(compgen -W "auto plain never" -- "${cur}"))
                    return 0
                    ;;
                --redb-layout)
                    local oldifs
                    if [ -n "${IFS+x}" ]; then
                        oldifs="$IFS"
                    fi
                    IFS=$'\n'
                    COMPREPLY=($(compgen -f "${cur}"))
                    if [ -n "${oldifs+x}" ]; then
                        IFS="$oldifs"
                    fi
                    if [[ "${BASH_VERSINFO[0]}" -ge 4 ]]; then
                        compopt -o filenames
                    fi
                    return 0
                    ;;
                --redb-schema)
                    COMPREPLY=($(compgen -W "raft-boltdb mocra zlayer rivven tatara nodedb sorock sorock-0.13 hirnd aspen blixard arrow raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb-any raftpb eraftpb sorock-any blixard-any openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw" -- "${cur}"))
                    return 0
                    ;;
                --redb-logs-table)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-conf-table)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-codec)
                    COMPREPLY=($(compgen -W "raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb raftpb eraftpb sorock blixard openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw" -- "${cur}"))
                    return 0
                    ;;
                --redb-group-pattern)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-file-pattern)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --color)
                    COMPREPLY=($(compgen -W "auto always never" -- "${cur}"))
                    return 0
                    ;;
                *)
                    COMPREPLY=()
                    ;;
            esac
            COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
            return 0
            ;;
        raftlog__subcmd__revert)
            opts="-q -v -h --change --allow-loss --dry-run --wal-dir --lock-timeout --output --json --progress --quiet --verbose --redb-layout --redb-schema --redb-logs-table --redb-conf-table --redb-codec --redb-group-pattern --redb-file-pattern --color --help"
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 2 ]] ; then
                COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
                return 0
            fi
            case "${prev}" in
                --change)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --allow-loss)
                    COMPREPLY=($(compgen -W "entries vote identity all" -- "${cur}"))
                    return 0
                    ;;
                --wal-dir)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --lock-timeout)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --output)
                    COMPREPLY=($(compgen -W "text json" -- "${cur}"))
                    return 0
                    ;;
                --progress)
                    COMPREPLY=($(compgen -W "auto plain never" -- "${cur}"))
                    return 0
                    ;;
                --redb-layout)
                    local oldifs
                    if [ -n "${IFS+x}" ]; then
                        oldifs="$IFS"
                    fi
                    IFS=$'\n'
                    COMPREPLY=($(compgen -f "${cur}"))
                    if [ -n "${oldifs+x}" ]; then
                        IFS="$oldifs"
                    fi
                    if [[ "${BASH_VERSINFO[0]}" -ge 4 ]]; then
                        compopt -o filenames
                    fi
                    return 0
                    ;;
                --redb-schema)
                    COMPREPLY=($(compgen -W "raft-boltdb mocra zlayer rivven tatara nodedb sorock sorock-0.13 hirnd aspen blixard arrow raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb-any raftpb eraftpb sorock-any blixard-any openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw" -- "${cur}"))
                    return 0
                    ;;
                --redb-logs-table)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-conf-table)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-codec)
                    COMPREPLY=($(compgen -W "raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb raftpb eraftpb sorock blixard openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw" -- "${cur}"))
                    return 0
                    ;;
                --redb-group-pattern)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-file-pattern)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --color)
                    COMPREPLY=($(compgen -W "auto always never" -- "${cur}"))
                    return 0
                    ;;
                *)
                    COMPREPLY=()
                    ;;
            esac
            COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
            return 0
            ;;
        raftlog__subcmd__rewind)
            opts="-q -v -h --before --until --skip --out --in-place --allow-loss --base --member --dry-run --yes --live --pause --wal-dir --lock-timeout --output --json --progress --quiet --verbose --redb-layout --redb-schema --redb-logs-table --redb-conf-table --redb-codec --redb-group-pattern --redb-file-pattern --color --help"
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 2 ]] ; then
                COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
                return 0
            fi
            case "${prev}" in
                --before)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --until)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --skip)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --out)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --allow-loss)
                    COMPREPLY=($(compgen -W "entries vote identity all" -- "${cur}"))
                    return 0
                    ;;
                --base)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --member)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --pause)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --wal-dir)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --lock-timeout)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --output)
                    COMPREPLY=($(compgen -W "text json" -- "${cur}"))
                    return 0
                    ;;
                --progress)
                    COMPREPLY=($(compgen -W "auto plain never" -- "${cur}"))
                    return 0
                    ;;
                --redb-layout)
                    local oldifs
                    if [ -n "${IFS+x}" ]; then
                        oldifs="$IFS"
                    fi
                    IFS=$'\n'
                    COMPREPLY=($(compgen -f "${cur}"))
                    if [ -n "${oldifs+x}" ]; then
                        IFS="$oldifs"
                    fi
                    if [[ "${BASH_VERSINFO[0]}" -ge 4 ]]; then
                        compopt -o filenames
                    fi
                    return 0
                    ;;
                --redb-schema)
                    COMPREPLY=($(compgen -W "raft-boltdb mocra zlayer rivven tatara nodedb sorock sorock-0.13 hirnd aspen blixard arrow raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb-any raftpb eraftpb sorock-any blixard-any openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw" -- "${cur}"))
                    return 0
                    ;;
                --redb-logs-table)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-conf-table)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-codec)
                    COMPREPLY=($(compgen -W "raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb raftpb eraftpb sorock blixard openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw" -- "${cur}"))
                    return 0
                    ;;
                --redb-group-pattern)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-file-pattern)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --color)
                    COMPREPLY=($(compgen -W "auto always never" -- "${cur}"))
                    return 0
                    ;;
                *)
                    COMPREPLY=()
                    ;;
            esac
            COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
            return 0
            ;;
        raftlog__subcmd__runbook)
            opts="-h --nodes --render --rolling --strays --keep --patience --in-use --placeholder --plan-for --moved-to --part --with-name --with-data --with-log --with-new-log --with-state --with-schema --with-file-format --with-layout --with-steps --with-backups --color --help dkron-fastlog dkron-boltdb redb-to-fastlog consul-wal consul-boltdb nomad-wal nomad-boltdb vault-wal vault-boltdb"
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 2 ]] ; then
                COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
                return 0
            fi
            case "${prev}" in
                --nodes)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --render)
                    COMPREPLY=($(compgen -W "sh md ansible inventory" -- "${cur}"))
                    return 0
                    ;;
                --strays)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --keep)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --patience)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --in-use)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --placeholder)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --plan-for)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --moved-to)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --part)
                    COMPREPLY=($(compgen -W "check state describe where plan tidy backup convert switch before-start back clean" -- "${cur}"))
                    return 0
                    ;;
                --with-name)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --with-data)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --with-log)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --with-new-log)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --with-state)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --with-schema)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --with-file-format)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --with-layout)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --with-steps)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --with-backups)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --color)
                    COMPREPLY=($(compgen -W "auto always never" -- "${cur}"))
                    return 0
                    ;;
                *)
                    COMPREPLY=()
                    ;;
            esac
            COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
            return 0
            ;;
        raftlog__subcmd__schema)
            opts="-h --color --help inspect verify migrate compact backup restore diff compare recover simulate repair formats bench summary rewind export apply revert discard ls get dump"
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 2 ]] ; then
                COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
                return 0
            fi
            case "${prev}" in
                --color)
                    COMPREPLY=($(compgen -W "auto always never" -- "${cur}"))
                    return 0
                    ;;
                *)
                    COMPREPLY=()
                    ;;
            esac
            COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
            return 0
            ;;
        raftlog__subcmd__simulate)
            opts="-q -v -h --engine --raft-duration --durability --strategy --flush --seed --profile --torn --disk --steps --points --states --no-psow --cluster --without --payload-max --shape --process --dir --child --no-faults --jobs --report --replay --keep --details --strict --pause --wal-dir --lock-timeout --output --json --progress --quiet --verbose --live --redb-layout --redb-schema --redb-logs-table --redb-conf-table --redb-codec --redb-group-pattern --redb-file-pattern --color --help"
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 2 ]] ; then
                COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
                return 0
            fi
            case "${prev}" in
                --engine)
                    COMPREPLY=($(compgen -W "fastlog raft-fastlog" -- "${cur}"))
                    return 0
                    ;;
                --durability)
                    COMPREPLY=($(compgen -W "-1 0 1" -- "${cur}"))
                    return 0
                    ;;
                --raft-duration)
                    COMPREPLY=($(compgen -W "-1 0 1" -- "${cur}"))
                    return 0
                    ;;
                --strategy)
                    COMPREPLY=($(compgen -W "disk-first mem-first" -- "${cur}"))
                    return 0
                    ;;
                --flush)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --seed)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --profile)
                    COMPREPLY=($(compgen -W "strict-posix ext4-ordered xfs no-reorder kill drop" -- "${cur}"))
                    return 0
                    ;;
                --torn)
                    COMPREPLY=($(compgen -W "no sectors bytes" -- "${cur}"))
                    return 0
                    ;;
                --disk)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --steps)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --points)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --states)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --cluster)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --without)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --payload-max)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --shape)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --process)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --dir)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --child)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --jobs)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --report)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --replay)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --keep)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --pause)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --wal-dir)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --lock-timeout)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --output)
                    COMPREPLY=($(compgen -W "text json" -- "${cur}"))
                    return 0
                    ;;
                --progress)
                    COMPREPLY=($(compgen -W "auto plain never" -- "${cur}"))
                    return 0
                    ;;
                --redb-layout)
                    local oldifs
                    if [ -n "${IFS+x}" ]; then
                        oldifs="$IFS"
                    fi
                    IFS=$'\n'
                    COMPREPLY=($(compgen -f "${cur}"))
                    if [ -n "${oldifs+x}" ]; then
                        IFS="$oldifs"
                    fi
                    if [[ "${BASH_VERSINFO[0]}" -ge 4 ]]; then
                        compopt -o filenames
                    fi
                    return 0
                    ;;
                --redb-schema)
                    COMPREPLY=($(compgen -W "raft-boltdb mocra zlayer rivven tatara nodedb sorock sorock-0.13 hirnd aspen blixard arrow raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb-any raftpb eraftpb sorock-any blixard-any openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw" -- "${cur}"))
                    return 0
                    ;;
                --redb-logs-table)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-conf-table)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-codec)
                    COMPREPLY=($(compgen -W "raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb raftpb eraftpb sorock blixard openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw" -- "${cur}"))
                    return 0
                    ;;
                --redb-group-pattern)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-file-pattern)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --color)
                    COMPREPLY=($(compgen -W "auto always never" -- "${cur}"))
                    return 0
                    ;;
                *)
                    COMPREPLY=()
                    ;;
            esac
            COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
            return 0
            ;;
        raftlog__subcmd__summary)
            opts="-q -v -h --host --live --pause --wal-dir --lock-timeout --output --json --progress --quiet --verbose --redb-layout --redb-schema --redb-logs-table --redb-conf-table --redb-codec --redb-group-pattern --redb-file-pattern --color --help"
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 2 ]] ; then
                COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
                return 0
            fi
            case "${prev}" in
                --host)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --pause)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --wal-dir)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --lock-timeout)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --output)
                    COMPREPLY=($(compgen -W "json" -- "${cur}"))
                    return 0
                    ;;
                --progress)
                    COMPREPLY=($(compgen -W "auto plain never" -- "${cur}"))
                    return 0
                    ;;
                --redb-layout)
                    local oldifs
                    if [ -n "${IFS+x}" ]; then
                        oldifs="$IFS"
                    fi
                    IFS=$'\n'
                    COMPREPLY=($(compgen -f "${cur}"))
                    if [ -n "${oldifs+x}" ]; then
                        IFS="$oldifs"
                    fi
                    if [[ "${BASH_VERSINFO[0]}" -ge 4 ]]; then
                        compopt -o filenames
                    fi
                    return 0
                    ;;
                --redb-schema)
                    COMPREPLY=($(compgen -W "raft-boltdb mocra zlayer rivven tatara nodedb sorock sorock-0.13 hirnd aspen blixard arrow raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb-any raftpb eraftpb sorock-any blixard-any openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw" -- "${cur}"))
                    return 0
                    ;;
                --redb-logs-table)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-conf-table)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-codec)
                    COMPREPLY=($(compgen -W "raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb raftpb eraftpb sorock blixard openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw" -- "${cur}"))
                    return 0
                    ;;
                --redb-group-pattern)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-file-pattern)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --color)
                    COMPREPLY=($(compgen -W "auto always never" -- "${cur}"))
                    return 0
                    ;;
                *)
                    COMPREPLY=()
                    ;;
            esac
            COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
            return 0
            ;;
        raftlog__subcmd__verify)
            opts="-q -v -h --group --unnamed --level --strict --before-start --base --sole-voter --live --pause --alone --reading --wal-dir --lock-timeout --output --json --progress --quiet --verbose --redb-layout --redb-schema --redb-logs-table --redb-conf-table --redb-codec --redb-group-pattern --redb-file-pattern --color --help"
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 2 ]] ; then
                COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
                return 0
            fi
            case "${prev}" in
                --group)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --level)
                    COMPREPLY=($(compgen -W "quick full" -- "${cur}"))
                    return 0
                    ;;
                --base)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --pause)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --reading)
                    COMPREPLY=($(compgen -W "meant loader" -- "${cur}"))
                    return 0
                    ;;
                --wal-dir)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --lock-timeout)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --output)
                    COMPREPLY=($(compgen -W "text json prometheus" -- "${cur}"))
                    return 0
                    ;;
                --progress)
                    COMPREPLY=($(compgen -W "auto plain never" -- "${cur}"))
                    return 0
                    ;;
                --redb-layout)
                    local oldifs
                    if [ -n "${IFS+x}" ]; then
                        oldifs="$IFS"
                    fi
                    IFS=$'\n'
                    COMPREPLY=($(compgen -f "${cur}"))
                    if [ -n "${oldifs+x}" ]; then
                        IFS="$oldifs"
                    fi
                    if [[ "${BASH_VERSINFO[0]}" -ge 4 ]]; then
                        compopt -o filenames
                    fi
                    return 0
                    ;;
                --redb-schema)
                    COMPREPLY=($(compgen -W "raft-boltdb mocra zlayer rivven tatara nodedb sorock sorock-0.13 hirnd aspen blixard arrow raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb-any raftpb eraftpb sorock-any blixard-any openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw" -- "${cur}"))
                    return 0
                    ;;
                --redb-logs-table)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-conf-table)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-codec)
                    COMPREPLY=($(compgen -W "raft-log openraft-json openraft-json-term json-object openraft-msgpack openraft-msgpack-term nodedb raftpb eraftpb sorock blixard openraft-bincode openraft-bincode-name openraft-bincode-term openraft-postcard openraft-postcard-name openraft-postcard-term openraft-bincode2 openraft-bincode2-name openraft-bincode2-term raw" -- "${cur}"))
                    return 0
                    ;;
                --redb-group-pattern)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --redb-file-pattern)
                    COMPREPLY=($(compgen -f "${cur}"))
                    return 0
                    ;;
                --color)
                    COMPREPLY=($(compgen -W "auto always never" -- "${cur}"))
                    return 0
                    ;;
                *)
                    COMPREPLY=()
                    ;;
            esac
            COMPREPLY=( $(compgen -W "${opts}" -- "${cur}") )
            return 0
            ;;
    esac
}

if [[ "${BASH_VERSINFO[0]}" -eq 4 && "${BASH_VERSINFO[1]}" -ge 4 || "${BASH_VERSINFO[0]}" -gt 4 ]]; then
    complete -F _raftlog -o nosort -o bashdefault -o default raftlog
else
    complete -F _raftlog -o bashdefault -o default raftlog
fi
