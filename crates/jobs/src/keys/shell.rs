//! The shell functions that the scripts for all servers share.

/// Without this, a script that a full disk has cut short would look like a success.
pub(super) const GUARD: &str =
    "trap 'echo \"this script stopped before it was complete\" >&2; exit 1' EXIT\n";

/// For every script.
pub(super) const FUNCTIONS: &str = r#"written=0 existing=0 skipped=0 missing=0 failed=0 failed_in_a_row=0
step=0 progress= has_run= remark= newline='
'

# report written|deleted|exists|earlier|skipped|check|missing|failed NAME [REASON]
report() {
    [ $1,$has_run != exists,yes ] || set -- missing "$2" "$newer"
    printf '%-8s %s\n' "$1" "$2${3:+: $3}"
    case $1 in
    written | deleted) written=$((written + 1)) failed_in_a_row=0; remember "$2" ;;
    exists) existing=$((existing + 1)) failed_in_a_row=0 ;;
    skipped | earlier) skipped=$((skipped + 1)) ;;
    check) ;;
    missing) missing=$((missing + 1)) ;;
    *) failed=$((failed + 1)) failed_in_a_row=$((failed_in_a_row + 1)) ;;
    esac
    [ $failed_in_a_row -lt 10 ] || finish 'stopped after 10 failures in a row: fix their cause, and run this script again'
}

# remember TEXT, recalls TEXT: what this step has done in an earlier run.
remember() {
    [ -z "$progress" ] || printf '%s %s\n' $step "$1" >> "$progress" || finish "cannot write to $progress"
}
recalls() { case $newline$recalled in *"$newline$1$newline"*) ;; *) false ;; esac; }
next_step() {
    step=$((step + 1)) recalled=
    [ -z "$has_run" ] || eval "recalled=\${recalled_$step-}"
}

# write KEY VALUE...: leaves out the keys that an earlier run has written.
write() {
    next_step
    count=$(($# / 2))
    while [ -n "$recalled" ] && [ $((count -= 1)) -ge 0 ]; do
        if recalls "$1"; then report earlier "$1"; else set -- "$@" "$1" "$2"; fi
        shift 2
    done
    [ $# = 0 ] || write_all "$@"
}

# write_all KEY VALUE...: after a failure, it leaves out the keys that exist, or else tries each key alone.
write_all() {
    present= at=0 count=$(($# / 2))
    if [ $mode = skip ] || [ $mode = list ] || transact "$@"; then
        while [ $# -gt 0 ]; do
            case $mode in
            check | list) report missing "$1" "$unless" ;;
            skip) report skipped "$1" "$remark" ;;
            *) report written "$1" "$remark" ;;
            esac
            shift 2
        done
    elif [ -n "$present" ]; then
        while [ $((at += 1)) -le $count ]; do
            case " $present " in *" $at "*) report exists "$1" ;; *) set -- "$@" "$1" "$2" ;; esac
            shift 2
        done
        [ $# = 0 ] || write_all "$@"
    elif [ $count = 1 ]; then
        report failed "$1"
    else
        while [ $# -gt 0 ]; do write_all "$1" "$2"; shift 2; done
    fi
}

# finish [FAILURE]
finish() {
    trap - EXIT
    echo "$written written, $existing already there, $skipped skipped, $failed failed, $missing still missing"
    [ $# = 0 ] || echo "$1" >&2
    # Until this file exists, the old files of a repair cannot be discarded.
    [ -z "$progress" ] || [ $((failed + missing + $#)) != 0 ] || : > "$progress.complete"
    exit $((failed + missing + $# > 0))
}

# The functions that select how the next keys are written.
certain() { mode=$wanted remark=; }
uncertain() {
    remark=uncertain unless='uncertain; RESTORE_UNCERTAIN=yes accepts that'
    case ${RESTORE_UNCERTAIN-} in yes) mode=$wanted ;; *) mode=$withheld ;; esac
}
perhaps_held() {
    remark='it may have had a lease or session'
    unless="$remark; RESTORE_HELD=yes writes it without one, RESTORE_HELD=no skips it"
    case ${RESTORE_HELD-} in yes) mode=$wanted ;; no) mode=skip ;; *) mode=$withheld ;; esac
}
perhaps_rejected() {
    remark='its last write had a condition, and the server may have rejected it'
    unless=$remark
    case ${RESTORE_REJECTED-} in yes) mode=$wanted ;; *) mode=$withheld ;; esac
}
perhaps_deleted() {
    remark='its last request is a delete, which may have failed'
    unless="$remark; RESTORE_UNCERTAIN=yes skips it"
    case ${RESTORE_UNCERTAIN-} in yes) mode=skip ;; *) mode=$withheld ;; esac
}
"#;

/// For a script that overwrites keys. `$server` is the address of its server.
pub(super) const PROGRESS: &str = r#"# A file beside this script records what was done, so that a second run keeps what clients have written since.
newer='a client may have changed it since the first run'
[ ! -f "$0" ] || progress=$0.$(cksum < "$0" | cut -d ' ' -f 1).done
if [ -s "$progress" ]; then
    while IFS= read -r line; do
        case ${line%% *} in
        server) first_server=${line#* } ;;
        '' | *[!0-9]*) ;;
        *) has_run=yes; eval "recalled_${line%% *}=\${recalled_${line%% *}-}\${line#* }\$newline" ;;
        esac
    done < "$progress" || finish "cannot read $progress: run this script as the user of its first run"
fi
if [ -n "$has_run" ]; then
    again="To overwrite all its keys again, remove $progress"
    [ "${first_server-}" = "$server" ] || finish "This script has already run, with the address '${first_server-}'. $again"
    echo "This script has already run, so it keeps what clients may have written since. $again" >&2
    wanted=create
elif ! (umask 077; printf 'server %s\n' "$server" > "$progress") 2> /dev/null; then
    progress=
    echo 'warning: this script cannot record its progress beside itself, so a second run would overwrite what clients have written' >&2
fi
"#;

/// For the script with the writes after a hole.
pub(super) const LATER_WRITES: &str = r#"# remove NAME KEYS
remove() {
    next_step
    if recalls "$1"; then report earlier "$1"; return; fi
    case $mode in
    list) report missing "$1" "it was probably deleted; $unless" ;;
    create) report missing "$1" "it was deleted, but $newer" ;;
    *) if erase "$2"; then report deleted "$1" "$remark"; else report failed "$1"; fi ;;
    esac
}

# probable KEYS: the next step is right unless a lost entry has changed a key that its condition reads.
probable() {
    next_step
    uncertain
    if ! seen=$(version "$1"); then
        mode=list unless='it cannot be read from the server'
    elif [ -z "$has_run" ]; then
        remember "$seen"
    elif ! recalls "$seen"; then
        mode=list unless=$newer
    elif [ $mode = create ]; then
        mode=overwrite
    fi
}

# undecided_holder NAME REASON
undecided_holder() {
    case ${RESTORE_HELD-} in no) report skipped "$@" ;; *) report missing "$1" "$2; RESTORE_HELD=no skips it" ;; esac
}
"#;
