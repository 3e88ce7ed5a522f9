#!/bin/sh
# Moves the log of one node from FastLog back to redb, with a backup, keeping every write.
#
# Usage: DATA=DIR LOG=FILE BACKUPS=DIR [VARIABLE=VALUE]... to-redb.sh
#
#   DATA, LOG     the data directory, and the path of the new redb log in it
#   BACKUPS       an existing directory, for the backup and the FastLog
#   STOP, START   commands that stop the application, and start it on redb
#   NEW_LOG       the path of the FastLog; by default the path in the placeholder at LOG,
#                 LOG itself if that is a FastLog, or else $LOG.fastlog
#   STATE         only if the state machine belongs inside the log's file: the redb file that holds it
#   SCHEMA, REDB_FORMAT
#                 only for a node that never had a redb log: the values of --to-redb-schema and
#                 --redb-format, if its FastLog does not record them
#   LAYOUT        only to correct the layout that the FastLog records: the file for --redb-layout
#   KEYS          only if the FastLog does not record the roles of some keys: the values of
#                 --redb-key, such as "purged=last_purged_log_id other=epoch"
#
# docs/migrate.md says what to do if a step fails.
set -eu
usage() { sed -n '2,/^set -eu$/s/^# \{0,1\}//p' "$0"; }
case $* in '') ;; -h | --help) usage; exit 0 ;; *) usage >&2; exit 2 ;; esac
: "${DATA:?is the data directory: set it}" "${LOG:?is the path of the redb log: set it}"
: "${BACKUPS:?is the directory for backups: set it}"
moved=$(raftlog runbook redb-to-fastlog --moved-to "$LOG")
NEW_LOG=${NEW_LOG:-${moved:-$LOG.fastlog}} STOP=${STOP:-true} START=${START:-true}
[ -z "${STATE:-}" ] || REDB_FORMAT=     # a joined file has the format of $STATE
backed_up=$DATA archive=$BACKUPS/node-before-the-way-back.tar.gz copy=$BACKUPS/node-before-the-way-back.copy
refuse() { echo "Nothing was changed. $2" >&2; exit "$1"; }
lenient() { "$@" || { ended=$?; [ "$ended" -eq 3 ] || return "$ended"; }; }   # 3: done, with warnings
convert() {
    for key in ${KEYS:-}; do set -- "$@" --redb-key "$key"; done
    lenient raftlog migrate "$NEW_LOG" "$LOG" --to redb --in-place ${STATE:+--other-tables-from "$STATE"} \
        ${SCHEMA:+--to-redb-schema "$SCHEMA"} ${REDB_FORMAT:+--redb-format "$REDB_FORMAT"} \
        ${LAYOUT:+--redb-layout "$LAYOUT"} "$@"
}
flags="For the flags --other-tables-from, --to-redb-schema and --redb-key, set STATE, SCHEMA and KEYS."
unfinished="If an earlier run was interrupted after the conversion, start the application, and run: raftlog discard '$NEW_LOG' --move-to '$BACKUPS'"
kib() { du -sk "$@" | awk '{ sum += $1 } END { print sum }'; }
disk() { df -Pk "$1" | awk -v column="$2" 'NR == 2 { print $column }'; }   # 4: free KiB, 6: mount point
field() { sed -n "s/.*\"$1\": *\([0-9]*\).*/\1/p" | head -n 1; }

# An earlier rollback may have used the same directory.
choose_archive() {
    [ ! -e "$archive" ] || BACKUPS=$(mktemp -d "$BACKUPS/again.XXXXXX")
    archive=$BACKUPS/node-before-the-way-back.tar.gz
}
has_copy() { [ -f "$copy/source" ] && [ "$(tail -n +2 "$copy/source")" = "$(realpath "$DATA")" ]; }
# Without its file `source`, a half-removed copy is never packed.
remove_copy() { [ -z "$copy" ] || { rm -f "$copy/source"; rm -rf "$copy"; }; }
pack() {
    [ -e "$archive" ] || lenient raftlog backup --quiet --yes "$backed_up" "$archive" --from-copy "$copy"
    echo "backed up to $archive"
}
finish() {
    pack
    raftlog discard "$NEW_LOG" --move-to "$BACKUPS"
    raftlog discard --quiet "$LOG" --move-to "$BACKUPS"      # the file that an import has kept
    remove_copy
}
new_log_bytes() { convert --dry-run ${live:+--live} --json 2> /dev/null | field space_needed_bytes; }
# A running application (exit 11) is not disturbed: raftlog works on a live copy.
rehearse() {
    code=0 live=; plan=$(convert --dry-run 2>&1) || code=$?
    [ "$code" -ne 11 ] || live=yes
    if [ -n "$live" ]; then code=0; plan=$(convert --dry-run --live 2>&1) || code=$?; fi
    backup=0; said=$(raftlog backup --dry-run --yes ${live:+--live} "$backed_up" - 2>&1) || backup=$?
    [ "$backup" -ne 1 ] || refuse 1 "$said"     # such as a change that was interrupted
    if [ "$backup" -eq 12 ]; then printf '%s\n' "$said" >&2; refuse 12 "The backup would fail. $flags"; fi
    # Exit code 14 without a plan concerns the live copy, not the conversion.
    if [ "$code" -eq 11 ] || { [ "$live,$code" = yes,14 ] && [ -z "$(new_log_bytes)" ]; }; then
        echo "note: no live copy can be made, so the log is checked only after the stop" >&2
        return
    fi
    [ "$code" -ne 1 ] || flags=     # no flag helps against damage
    if [ "$code" -ne 0 ]; then printf '%s\n' "$plan" >&2; refuse "$code" "$flags"; fi
    free=$(disk "$BACKUPS" 4)
    [ "$free" -lt $((3 * $(kib -H "$backed_up" "$NEW_LOG"))) ] || return 0
    # Only packing shows how large the archive is.
    needed=$(raftlog backup --quiet ${live:+--live} "$backed_up" - 2> /dev/null | wc -c)
    if [ "$(disk "$BACKUPS" 6)" = "$(disk "$NEW_LOG" 6)" ]; then needed=$((needed + $(new_log_bytes) + 0)); fi
    [ "$free" -ge $((needed / 1024)) ] || refuse 14 "BACKUPS needs $((needed / 1024)) KiB, but only $free KiB are free."
}
# The old files leave after the start, unless the disk lacks room for the log to double and 256 MiB more.
start_and_finish() {
    code=0
    if [ "$(disk "$LOG" 4)" -gt $(($(kib -H "$LOG") + 262144)) ]; then
        $START || code=$?
        finish
    else
        finish
        $START || code=$?
    fi
    exit "$code"
}
# resume LOG: an earlier run has converted the node, but has not finished.
resume() {
    code=0; said=$(raftlog verify --alone "$1" 2>&1) || code=$?
    case $code in 0) ;; 3) printf '%s
' "$said" >&2 ;; 11) START=true ;; *) refuse "$code" "$said" ;; esac
    start_and_finish
}

[ -d "$DATA" ] || refuse 10 "DATA is $DATA, which is not a directory."
if has_copy && [ -z "$moved" ] && [ -f "$LOG" ] && [ ! -d "$NEW_LOG" ]; then NEW_LOG=$LOG; choose_archive; resume "$LOG"; fi
[ -d "$NEW_LOG" ] || [ ! -e "$NEW_LOG.importing" ] || refuse 10 "An import was interrupted: start the new application once."
[ -e "$NEW_LOG" ] || [ ! -e "$archive" ] || refuse 10 "$NEW_LOG does not exist. $unfinished"
for old in "$NEW_LOG" ${STATE:+"$STATE"}; do [ -e "$old" ] || refuse 10 "$old does not exist."; done
if [ ! -d "$BACKUPS" ] || [ ! -w "$BACKUPS" ]; then refuse 2 "BACKUPS is $BACKUPS, which is not a writable directory."; fi
case $(realpath "$NEW_LOG") in "$(realpath "$DATA")"/*) ;; *) backed_up=$NEW_LOG copy='' ;; esac   # the log is on a separate disk
case $(realpath "$BACKUPS")/ in "$(realpath "$backed_up")"/*) refuse 12 "BACKUPS is $BACKUPS, which is inside $backed_up." ;; esac
for line in "$STOP" "$START"; do command -v "${line%% *}" > /dev/null || refuse 2 "There is no such command: $line"; done
if [ -d "$copy" ] && [ -f "$copy/source" ] && ! has_copy; then refuse 12 "$copy is the copy of another node: finish that node first, or use another BACKUPS."; fi
rehearse
if [ -e "$copy" ]; then
    earlier=$(mktemp -d "$BACKUPS/interrupted.XXXXXX")
    mv "$copy" "$earlier"
    echo "note: the copy of an interrupted run is now in $earlier" >&2
fi

$STOP
choose_archive
lenient raftlog backup --quiet --yes "$backed_up" "$archive" ${copy:+--copy-to "$copy"}
code=0; convert || code=$?
case $code in
0) ;;
2 | 11 | 12) remove_copy; rm -f "$archive"; refuse "$code" "STOP has run: start the previous application again, or repeat this script. $flags" ;;
*) pack; remove_copy; exit "$code" ;;
esac
start_and_finish
