#!/bin/sh
# Moves the log of one node from redb to FastLog, with a backup. to-redb.sh rolls it back.
#
# Usage: DATA=DIR LOG=FILE BACKUPS=DIR [VARIABLE=VALUE]... to-fastlog.sh
#
#   DATA, LOG     the data directory, and the path of the redb log in it
#   BACKUPS       an existing directory outside DATA, for the backup and the old log
#   STOP, START   commands that stop the application, and start it on FastLog; they are
#                 split at spaces, so put anything with quotes or pipes into a script
#   NEW_LOG       the path of the FastLog; by default $LOG.fastlog
#   STATE         only if the state machine is inside the log's file: a new redb file for it
#   LAYOUT        only if `raftlog migrate` asks for it: the file for --redb-layout
#   CODEC         only for a log in bincode 2 that is still so short that it looks like postcard:
#                 openraft-bincode2
#   GROUP_PATTERN if each group has its own table, and the node may have only one: their names,
#                 such as 'log_{}'
#   LOGS_TABLE    only if the application has one group, in a table with a number: that table
#   KEYS          the answers to the questions about the rollback: the values of --redb-key,
#                 such as "purged=none no-vote=0"
#   ROLLBACK_BY_EXPORT
#                 yes, if the application rolls back with export_to, which settles these questions
#   OWN_RECORDS   yes, to convert with --own-records, which has no questions
#   ALLOW_OUTSIDE yes, if a symbolic link leads from DATA to the log on another disk, and DATA is
#                 not a copy
#
# Before STOP, the script rehearses the backup and the conversion on a live copy, to find a missing
# layout, answer, consent, permission or space. Any failure ends the script, unless only the live
# copy has failed: then the script prints a note and continues.
#
# After STOP, it waits up to 30 seconds for the application to release its log, copies the node to
# BACKUPS, and runs `raftlog migrate --in-place --strict`. Once the node is converted and checked,
# START runs even if another step fails. START must return and leave the application running.
#
# After START, it packs the copy, moves the old files to BACKUPS, and removes the copy. If the log's
# disk lacks room for the new log to double and 256 MiB more, these steps run before START.
#
# Files in BACKUPS:
#
#   node.copy          the temporary copy
#   node.copy.precopy  its large files, which are copied before STOP and updated after it
#   node.tar.gz        the archive; after a finished run, move it elsewhere before the next run
#   node.unconverted   marks the archive of a failed run, which the next run sets aside
#   *.before-*         a directory with the redb log
#   interrupted.*      the copy or the archive that an interrupted or failed run has left
#
# The script locks BACKUPS and DATA with flock, so a second run exits with 11. From START on, it
# locks the node's old files instead of DATA. The locks end with the script and its current raftlog
# command, and the application inherits none. The script warns and continues if flock is missing, if
# a directory cannot be locked, or if the application holds an exclusive lock on DATA. A shared lock
# on DATA counts as another run, so stop such an application first.
#
# docs/migrate.md says what to do if a step fails.
set -eu

main() {
    exit_code=0
    read_arguments "$@"
    check_switch ROLLBACK_BY_EXPORT "${ROLLBACK_BY_EXPORT:-}"
    check_switch OWN_RECORDS "${OWN_RECORDS:-}"
    lock_node
    choose_paths
    if has_copy && is_converted; then
        # An earlier run was interrupted after the conversion.
        target_log=$moved_to
        check_converted_node
    else
        check_paths
        check_outside
        rehearse
        set_earlier_copy_aside
        set_earlier_archive_aside
        precopy
        stop_node
        mark_unconverted
        copy_node
        # Some nodes get their archive at once, instead of a copy.
        [ -d "$copy" ] || check_archive
        convert_node
    fi
    rm -f "$unconverted" || true
    start_and_finish
    exit "$exit_code"
}

flags_hint="For the flags --other-tables-to, --redb-layout and --redb-codec, set STATE, LAYOUT and CODEC.
For --redb-group-pattern and --redb-logs-table, set GROUP_PATTERN and LOGS_TABLE.
For --redb-key, set KEYS. For --rollback-by-export or --own-records, set ROLLBACK_BY_EXPORT=yes or OWN_RECORDS=yes."
archive_report=

choose_paths() {
    [ -e "$LOG" ] || refuse_file "$EXIT_NOT_FOUND" "LOG is $LOG, which does not exist."
    moved_to=$(current_fastlog) || moved_to=
    # raftlog keeps a FastLog that the command names, even an unused trial.
    named_target=${NEW_LOG:-}
    NEW_LOG=${NEW_LOG:-$LOG.fastlog}
    [ -d "$NEW_LOG" ] || named_target=$NEW_LOG
    source_log=$LOG
    target_log=$NEW_LOG
    backed_up=$DATA
    archive=$BACKUPS/node.tar.gz
    copy=$BACKUPS/node.copy
    unconverted=$BACKUPS/node.unconverted
}

with_layout() {
    "$@" ${LAYOUT:+--redb-layout "$LAYOUT"} ${CODEC:+--redb-codec "$CODEC"} \
        ${GROUP_PATTERN:+--redb-group-pattern "$GROUP_PATTERN"} ${LOGS_TABLE:+--redb-logs-table "$LOGS_TABLE"}
}

backup() {
    with_layout raftlog backup --yes "$backed_up" "$@"
}

migrate() {
    for key in ${KEYS:-}; do
        set -- "$@" --redb-key "$key"
    done
    with_layout raftlog_without_undo migrate "$LOG" ${named_target:+"$named_target"} --to fastlog \
        --in-place --strict ${ALLOW_OUTSIDE:+--allow-loss other-files} \
        ${STATE:+--other-tables-to "$STATE"} ${ROLLBACK_BY_EXPORT:+--rollback-by-export} \
        ${OWN_RECORDS:+--own-records} "$@"
}

is_converted() {
    [ -n "$(current_fastlog)" ]
}

check_paths() {
    check_backups
    is_log_in_data || refuse "$EXIT_NOT_FOUND" "LOG is $LOG, which is not in $DATA."
    if [ -n "$moved_to" ]; then
        refuse_file "$EXIT_REFUSED" "LOG is $LOG, which is already a FastLog.
If an earlier run was interrupted after the conversion, start the application, and run:
raftlog discard '$LOG' --move-to '$BACKUPS'"
    fi
    if [ -e "$archive" ] && ! is_marked_unconverted; then
        refuse_file "$EXIT_REFUSED" "$archive already exists. Move that earlier backup elsewhere, or use another BACKUPS."
    fi
    if [ -e "${STATE:-}" ]; then
        refuse_file "$EXIT_REFUSED" "$STATE already exists. STATE must name a new file."
    fi
}

# The mark tells the archive of a failed run from that of a finished conversion, or of another node.
mark_unconverted() {
    (realpath "$DATA" > "$unconverted") 2> /dev/null || true
}

is_marked_unconverted() {
    [ -f "$unconverted" ] && [ "$(cat "$unconverted")" = "$(realpath "$DATA")" ]
}

set_earlier_archive_aside() {
    if [ -e "$archive" ]; then
        earlier=$(mktemp -d "$BACKUPS/interrupted.XXXXXX")
        mv "$archive" "$earlier"
        say "note: the archive of a failed run is now in $earlier" >&2
    fi
}

prepare_repetition() {
    if [ ! -e "$archive" ]; then
        rm -f "$unconverted"
    elif ! is_marked_unconverted; then
        say "Before you repeat the script, move $archive elsewhere." >&2
    fi
}

rehearse_backup() {
    # The name only has to be unused: a dry run writes no archive.
    capture_live backup "$BACKUPS/rehearsal.$$.tar.gz" --dry-run
    check_backup_plan
    # The dry run accepts a damaged state machine, but check_archive would fail after the stop.
    capture_live with_layout raftlog verify "$DATA"
    case $code in
        0) ;;
        "$EXIT_FINDINGS") refuse_plan "The node is damaged." ;;
        *) rehearse_archive ;;
    esac
}

# verify may fail to tell a damaged file from a second log, but a backup records the damage.
rehearse_archive() {
    output=$(backup - --quiet ${live:+--live} 2> /dev/null | raftlog verify --json - 2> /dev/null) || true
    recorded=$(say "$output" | sed -n '/"recorded": *{/,/"status":/p')
    errors=$(say "$recorded" | json_number errors)
    if [ "${errors:-0}" != 0 ]; then
        output=$(backup - --quiet ${live:+--live} 2> /dev/null | raftlog verify - 2>&1) || true
        # The next steps need an archive, and the rehearsal has written none.
        output=$(say "$output" | sed '/^ *next: /,$d')
        refuse "$EXIT_FINDINGS" "The node is damaged:
$output"
    fi
}

check_archive() {
    capture raftlog verify --json "$archive"
    case $code in
        0 | "$EXIT_WARNINGS") archive_report=$output ;;
        *) run raftlog verify "$archive" ;;
    esac
}

# A warning may concern another file, but not the new log.
check_warnings() {
    run raftlog verify --strict --alone "$target_log"
}

finish() {
    pack_copy || return
    if [ -z "$archive_report" ]; then
        check_archive || return
    fi
    say "converted through index $(say "$archive_report" | json_number last_index)"
    run raftlog discard "$LOG" --move-to "$BACKUPS" || return
    remove_copy
}

# BEGIN shared steps. In the repository, edit packaging/scripts/shared.in and run `update` there.

# The exit codes of raftlog, which the script uses too. `raftlog explain NUMBER` describes each.
EXIT_FINDINGS=1
EXIT_USAGE=2
EXIT_WARNINGS=3
EXIT_NOT_FOUND=10
EXIT_LOCKED=11
EXIT_REFUSED=12
EXIT_MISMATCH=13
EXIT_IO=14
# A shell reports a signal as 128 plus its number.
EXIT_HUP=129
EXIT_INT=130
EXIT_TERM=143
# The exit code of `flock -n` if another process holds the lock.
FLOCK_IS_BUSY=1

# The global variables, besides the settings. Any other variable is used by only one function.
#
#   variable          set by                    meaning
#   code, output      capture, run              the exit code and the output of the last command
#   live              rehearse, capture_live    "yes" once the application was found running
#   may_have_changed  stop_node, convert_node   "yes" if the conversion may have touched the node
#   exit_code         main, any failed step     the exit code of the script
#   start_code        start_node                the exit code of START
#   finish_code       finish_or_record_failure  the exit code of the steps that follow START
#   source_log        choose_paths              the log before the conversion
#   target_log        choose_paths              the log after the conversion
#   moved_to          choose_paths              the FastLog that the placeholder at LOG names, if any
#   backed_up         choose_paths              the directory that is backed up
#   copy              choose_paths              its temporary copy; empty if it is archived at once
#   archive           each script               its archive
#   flags_hint        each script               which settings stand for which flags of raftlog
#
# Only in to-fastlog.sh:
#
#   unconverted       choose_paths              the file that marks the archive of a failed run
#   archive_report    check_archive             the JSON in which verify has described the archive
#
# Only in to-redb.sh:
#
#   archive_name      the script                the file name of the archive
#   destination       choose_archive            the directory for the archive and the old files

# Output. A full disk or a closed pipe must not end the script while the node is stopped.

say() {
    if [ -n "$1" ]; then
        (printf '%s\n' "$1") 2> /dev/null || true
    fi
}

# refuse CODE MESSAGE
refuse() {
    say "Nothing was changed. $2" >&2
    exit "$1"
}

# Refuses a missing or unexpected file, but reports an interrupted change if that is the cause.
refuse_file() {
    capture raftlog verify --json "$DATA"
    if has_json_field code R137; then
        capture raftlog verify "$DATA"
        refuse "$EXIT_FINDINGS" "$output"
    fi
    refuse "$@"
}

# Runs a command, and sets $output and $code.
capture() {
    code=0
    output=$("$@" 2>&1) || code=$?
}

# Runs raftlog, prints its output, and sets $code. Warnings count as success.
run() {
    if [ -t 2 ]; then
        # raftlog draws its progress on the terminal. Without input, it asks no questions.
        code=0
        output=$("$@" < /dev/null) || code=$?
    else
        capture "$@"
    fi
    case $code in
        0) say "$output" ;;
        "$EXIT_WARNINGS") say "$output" >&2 ;;
        *)
            say "$output" >&2
            return "$code"
            ;;
    esac
}

# The script moves the old files away, so `raftlog revert` cannot undo a finished run.
raftlog_without_undo() {
    RAFTLOG_HIDE_UNDO=1 raftlog "$@"
}

# has_json_field NAME STRING looks in $output.
has_json_field() {
    say "$output" | grep -q "\"$1\": *\"$2\""
}

json_number() {
    sed -n "s/.*\"$1\": *\([0-9]*\).*/\1/p" | head -n 1
}

# Files and disks.

used_kib() {
    du -skH "$@" | awk '{ sum += $1 } END { print sum }'
}

free_kib() {
    df -Pk "$1" | awk 'NR == 2 { print $4 }'
}

mount_point() {
    df -Pk "$1" | awk 'NR == 2 { print $6 }'
}

# is_inside DIRECTORY PATH
is_inside() {
    case $(realpath "$2")/ in
        "$(realpath "$1")"/*) return 0 ;;
        *) return 1 ;;
    esac
}

# Prints the path of the FastLog that has replaced the redb log, if any.
current_fastlog() {
    raftlog runbook redb-to-fastlog --moved-to "$LOG"
}

has_copy() {
    [ -f "$copy/source" ] && [ "$(tail -n +2 "$copy/source")" = "$(realpath "$DATA")" ]
}

# Before the stop.

usage() {
    sed -n '2,/^set -eu$/s/^# \{0,1\}//p' "$0"
}

read_arguments() {
    case $* in
        '') ;;
        -h | --help)
            usage
            exit 0
            ;;
        *)
            usage >&2
            exit "$EXIT_USAGE"
            ;;
    esac
    : "${DATA:?is the data directory: set it}"
    : "${LOG:?is the path of the redb log: set it}"
    : "${BACKUPS:?is the directory for backups: set it}"
    STOP=${STOP:-true}
    START=${START:-true}
    check_switch ALLOW_OUTSIDE "${ALLOW_OUTSIDE:-}"
    require_command raftlog
}

# check_switch NAME VALUE. Any value would set the flag, even "no".
check_switch() {
    case $2 in
        '' | yes) ;;
        *) refuse "$EXIT_USAGE" "$1 is $2, but must be yes or unset." ;;
    esac
}

# raftlog gets the path of the log, and so does not see a link on the way from DATA to that path.
check_outside() {
    if [ -z "${ALLOW_OUTSIDE:-}" ] && is_log_in_data && ! is_inside "$DATA" "$LOG"; then
        refuse "$EXIT_REFUSED" "A symbolic link leads from $DATA to $(realpath "$LOG").
If DATA is a copy, the script would change the original: make the copy with cp -aL.
Otherwise set ALLOW_OUTSIDE=yes."
    fi
}

# The log may be behind a link in DATA, so each directory in its path is checked.
is_log_in_data() {
    step=$(CDPATH='' cd -- "$(dirname "$LOG")" && pwd)/$(basename "$LOG")
    until is_inside "$DATA" "$step"; do
        [ "$step" != "$(dirname "$step")" ] || return 1
        step=$(dirname "$step")
    done
}

# The locks are file descriptors 7 to 9, which are closed for STOP and START. raftlog inherits
# them, so that a conversion that outlives a killed script still excludes a second run.
lock_node() {
    [ -d "$DATA" ] || refuse "$EXIT_NOT_FOUND" "DATA is $DATA, which is not a directory."
    [ -r "$DATA" ] || refuse "$EXIT_IO" "DATA is $DATA, which is not readable."
    if [ -d "$BACKUPS" ] && [ -r "$BACKUPS" ]; then
        exec 8< "$BACKUPS"
        try_lock 8 "$BACKUPS" || refuse "$EXIT_LOCKED" "Another run has locked $BACKUPS. Wait until it ends."
    fi
    lock_data
    lock_old_files || refuse "$EXIT_LOCKED" "Another run is finishing its work on $DATA. Wait until it ends."
}

# From START on, a run holds a folder of old files instead of DATA.
lock_old_files() {
    for folder in "$DATA"/.raftlog/[0-9]* "$(dirname "$LOG")"/.raftlog/[0-9]*; do
        if [ -d "$folder" ] && [ -r "$folder" ]; then
            exec 7< "$folder"
            try_lock 7 "$folder"
            return
        fi
    done
}

# Excludes a run with another BACKUPS. A run keeps only a shared lock on DATA, which tells it
# from an application with an exclusive lock.
lock_data() {
    exec 9< "$DATA"
    if try_lock 9 "$DATA"; then
        capture flock -n -s 9
        return 0
    fi
    # Another run may be about to make its lock shared.
    sleep 1
    capture flock -n -s 9
    [ "$code" != 0 ] || refuse "$EXIT_LOCKED" "Another run or another program has locked $DATA. Wait until it ends."
    say "warning: another program has locked $DATA, so a second run with another BACKUPS is not detected" >&2
}

# try_lock DESCRIPTOR DIRECTORY fails only if another process holds the lock.
try_lock() {
    capture flock -n "$1"
    # BusyBox also exits with 1 after an error, but not silently.
    if [ "$code" = "$FLOCK_IS_BUSY" ] && [ -z "$output" ]; then
        return 1
    fi
    if [ "$code" != 0 ]; then
        say "warning: cannot lock $2, so make sure that no second run starts: $output" >&2
    fi
}

require_command() {
    command -v "${1%% *}" > /dev/null || refuse "$EXIT_USAGE" "There is no such command: $1"
}

check_backups() {
    if [ ! -d "$BACKUPS" ] || [ ! -w "$BACKUPS" ]; then
        refuse "$EXIT_USAGE" "BACKUPS is $BACKUPS, which is not a writable directory."
    fi
    if is_inside "$backed_up" "$BACKUPS"; then
        refuse "$EXIT_REFUSED" "BACKUPS is $BACKUPS, which is inside $backed_up."
    fi
    if [ -d "$copy" ] && [ -f "$copy/source" ] && ! has_copy; then
        refuse "$EXIT_REFUSED" "$copy is the copy of another node: finish that node first, or use another BACKUPS."
    fi
}

# Like capture, but uses a live copy if the application has locked its log.
# Sets $code to "skipped" if only the live copy has failed.
capture_live() {
    capture "$@" ${live:+--live}
    if [ "$code" = "$EXIT_LOCKED" ] && [ -z "$live" ]; then
        live=yes
        capture "$@" --live
    fi
    if [ "$live,$code" = "yes,$EXIT_LOCKED" ]; then
        code=skipped
    elif [ "$live,$code" = "yes,$EXIT_IO" ] && lacks_room_for_live_copy "$@"; then
        code=skipped
    fi
}

# An unusable TMPDIR is "no-space" too. If the conversion itself lacks space, there is a plan.
# The subshell keeps the caller's $output and $code.
lacks_room_for_live_copy() (
    capture "$@" --live --json
    has_json_field kind no-space || return 1
    [ -z "$(say "$output" | json_number space_needed_bytes)" ]
)

rehearse() {
    require_command "$STOP"
    require_command "$START"
    live=
    rehearse_backup
    rehearse_conversion
    require_writable "$(dirname "$(realpath "$source_log")")"
    require_writable "$(dirname "$target_log")"
}

# The dry run does not check every directory that the conversion changes.
require_writable() {
    if [ -d "$1" ] && [ ! -w "$1" ]; then
        refuse "$EXIT_IO" "The conversion would fail, because $1 is not writable."
    fi
}

# Judges the captured dry run of the backup.
check_backup_plan() {
    case $code in
        0 | "$EXIT_WARNINGS") ;;
        skipped) say "note: no live copy can be made, so the backup is not rehearsed" >&2 ;;
        "$EXIT_FINDINGS") refuse "$EXIT_FINDINGS" "$output" ;;
        *) refuse_plan "The backup would fail." ;;
    esac
}

rehearse_conversion() {
    capture_live migrate --dry-run
    case $code in
        0 | "$EXIT_WARNINGS") check_space ;;
        skipped) say "note: no live copy can be made, so the log is checked only after the stop" >&2 ;;
        *) refuse_plan "The conversion would fail." ;;
    esac
}

refuse_plan() {
    say "$output" >&2
    case $code in
        "$EXIT_FINDINGS" | "$EXIT_IO") refuse "$code" "$1" ;; # No flag helps against damage or an I/O error.
        *) refuse "$code" "$1 $flags_hint" ;;
    esac
}

# BACKUPS receives the archive and the old log, and may share its disk with the new log.
check_space() {
    free=$(free_kib "$BACKUPS")
    if [ "$free" -ge $((3 * $(used_kib "$backed_up" "$source_log"))) ]; then
        return 0
    fi
    # Only packing shows how large the archive is.
    archive_bytes=$(backup - --quiet ${live:+--live} 2> /dev/null | wc -c)
    log_bytes=0
    if [ "$(mount_point "$BACKUPS")" = "$(mount_point "$source_log")" ]; then
        log_bytes=$(migrate --dry-run ${live:+--live} --json 2> /dev/null | json_number space_needed_bytes)
    fi
    needed=$(((archive_bytes + ${log_bytes:-0}) / 1024 + $(used_kib "$source_log")))
    [ "$free" -ge "$needed" ] || refuse "$EXIT_IO" "BACKUPS needs $needed KiB, but only $free KiB are free."
}

set_earlier_copy_aside() {
    if [ -e "$copy" ]; then
        earlier=$(mktemp -d "$BACKUPS/interrupted.XXXXXX")
        mv "$copy" "$earlier"
        say "note: the copy of an interrupted run is now in $earlier" >&2
    fi
}

# After the stop, only what has changed is left to copy. This only saves time, so it may fail.
precopy() {
    if [ -z "$live" ] || [ -z "$copy" ]; then
        return 0
    fi
    trap remove_precopy EXIT
    exit_on_signals
    if ! run backup "$archive" --precopy-for "$copy"; then
        [ "$code" -lt "$EXIT_HUP" ] || refuse "$code" "The copy before the stop was interrupted."
        say "note: nothing is copied before the stop, so the node will be down for longer" >&2
    fi
}

# Like raftlog, this removes only the files that are named with 32 hexadecimal digits.
remove_precopy() {
    if [ -n "$copy" ] && [ -d "$copy.precopy" ] && [ ! -L "$copy.precopy" ]; then
        for precopied in "$copy.precopy"/????????????????????????????????; do
            case ${precopied##*/} in
                *[!0-9a-f]*) ;;
                *) rm -f "$precopied" || true ;;
            esac
        done
        rmdir "$copy.precopy" 2> /dev/null || true
    fi
}

# Unlike a signal, an exit runs the trap for EXIT.
exit_on_signals() {
    trap 'exit "$EXIT_HUP"' HUP
    trap 'exit "$EXIT_INT"' INT
    trap 'exit "$EXIT_TERM"' TERM
}

# While the node is stopped.

stop_node() {
    # However the script ends before START, the operator learns that the node may be down.
    trap report_interrupted_stop EXIT
    exit_on_signals
    code=0
    $STOP 7<&- 8<&- 9<&- || code=$?
    if [ "$code" != 0 ]; then
        trap remove_precopy EXIT
        refuse "$code" "STOP has failed, so check whether the application still runs."
    fi
    may_have_changed=
    trap report_stopped_node EXIT
}

report_interrupted_stop() {
    remove_precopy
    say "The script was interrupted during STOP, so check whether the application still runs.
Its log is unchanged: start the application, or repeat this script." >&2
}

has_unfinished_change() {
    capture raftlog verify --json --level quick "$DATA"
    has_json_field code R137
}

report_stopped_node() {
    status=$?
    set +e
    remove_precopy
    if [ -n "$may_have_changed" ] && has_unfinished_change; then
        say "STOP has run, and the conversion is unfinished, so the application cannot start.
Finish it with the first command, or undo it with the second, and then repeat this script:
raftlog repair '$DATA' --in-place
raftlog revert '$DATA'" >&2
    elif [ -n "$may_have_changed" ] && is_converted; then
        say "STOP has run, but START has not: the node is converted, and stopped.
Check it with the first command, and repeat this script, or start the application, if it is sound.
Otherwise undo the conversion with the second command, and start the previous application:
raftlog verify '$DATA'
raftlog revert '$DATA'" >&2
    else
        say "STOP has run: start the previous application again, or repeat this script.
The node is stopped, and its log is unchanged." >&2
        prepare_repetition
    fi
    exit "$status"
}

# STOP may return before the application has released its log.
copy_node() {
    run backup "$archive" --quiet --lock-timeout 30s ${copy:+--copy-to "$copy"} || refuse "$?" "The backup has failed."
}

# Returns only if the node is converted and checked.
convert_node() {
    may_have_changed=yes
    run migrate || exit_code=$?
    case $code in
        0) ;;
        "$EXIT_WARNINGS") check_warnings ;;
        "$EXIT_FINDINGS" | "$EXIT_MISMATCH") keep_backup_and_exit ;;
        "$EXIT_USAGE" | "$EXIT_LOCKED" | "$EXIT_REFUSED")
            may_have_changed=
            remove_copy
            rm -f "$archive"
            refuse "$exit_code" "$flags_hint"
            ;;
        *)
            # The failure may have followed the conversion.
            is_converted || keep_backup_and_exit
            run raftlog verify "$target_log" || exit "$exit_code"
            check_warnings
            say "note: the node is converted despite this failure, so it is started" >&2
            ;;
    esac
}

keep_backup_and_exit() {
    # A copy that cannot be packed stays, and the next run sets it aside.
    if pack_copy; then
        remove_copy || true
    fi
    exit "$exit_code"
}

# After the conversion. No failure may prevent START.

# Checks a node that an interrupted run has converted. Its application may already be running.
check_converted_node() {
    capture raftlog verify --alone "$target_log"
    case $code in
        0) ;;
        "$EXIT_WARNINGS") say "$output" >&2 ;;
        "$EXIT_LOCKED") START=true ;;
        *) refuse "$code" "$output" ;;
    esac
}

# `set -e` does not apply to the left of `||`, so each step of finish needs `|| return`.
start_and_finish() {
    start_code=0
    finish_code=0
    if has_room_to_grow; then
        start_node
        finish_or_record_failure
    else
        finish_or_record_failure
        start_node
    fi
    if [ "$start_code" != 0 ]; then
        say "The node is converted, but START has failed with $start_code: start the application." >&2
    fi
    if [ "$finish_code" != 0 ]; then
        say "The node is converted and START has run, but the backup or the removal of the old files
is unfinished: remove the cause, and repeat this script." >&2
    fi
}

finish_or_record_failure() {
    finish || finish_code=$?
    if [ "$finish_code" != 0 ]; then
        exit_code=$finish_code
    fi
}

# Whether the disk has room for the log to double, and 256 MiB more.
has_room_to_grow() {
    [ "$(free_kib "$target_log")" -gt $(($(used_kib "$target_log") + 262144)) ]
}

start_node() {
    trap - EXIT HUP INT TERM
    # The application may lock DATA itself.
    lock_old_files || true
    exec 9<&-
    $START 7<&- 8<&- || start_code=$?
    if [ "$start_code" != 0 ]; then
        exit_code=$start_code
    fi
}

pack_copy() {
    if [ ! -e "$archive" ]; then
        run backup "$archive" --quiet --from-copy "$copy" || return
    fi
    say "backed up to $archive"
}

remove_copy() {
    [ -d "$copy" ] || return 0
    # Without its file `source`, a half-removed copy is never packed.
    rm -f "$copy/source" || return
    find "$copy" -type d ! -perm -700 -exec chmod u+rwx {} \;
    rm -rf "$copy"
}

# END shared steps

main "$@"
