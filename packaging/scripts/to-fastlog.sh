#!/bin/sh
# Moves the log of one node from redb to FastLog, with a backup. to-redb.sh rolls it back.
#
# Usage: DATA=DIR LOG=FILE BACKUPS=DIR [VARIABLE=VALUE]... to-fastlog.sh
#
#   DATA, LOG     the data directory, and the path of the redb log in it
#   BACKUPS       an existing directory outside DATA, for the backup and the old log
#   STOP, START   commands that stop the application, and start it on FastLog
#   NEW_LOG       the path of the FastLog; by default $LOG.fastlog
#   STATE         only if the state machine is inside the log's file: a new redb file for it
#   LAYOUT        only if `raftlog migrate` asks for it: the file for --redb-layout
#   CODEC         only for a log in bincode 2 that is still so short that it looks like postcard:
#                 openraft-bincode2
#
# docs/migrate.md says what to do if a step fails.
set -eu
usage() { sed -n '2,/^set -eu$/s/^# \{0,1\}//p' "$0"; }
case $* in '') ;; -h | --help) usage; exit 0 ;; *) usage >&2; exit 2 ;; esac
: "${DATA:?is the data directory: set it}" "${LOG:?is the path of the redb log: set it}"
: "${BACKUPS:?is the directory for backups: set it}"
NEW_LOG=${NEW_LOG:-$LOG.fastlog} STOP=${STOP:-true} START=${START:-true}
archive=$BACKUPS/node.tar.gz copy=$BACKUPS/node.copy
refuse() { echo "Nothing was changed. $2" >&2; exit "$1"; }
lenient() { "$@" || { ended=$?; [ "$ended" -eq 3 ] || return "$ended"; }; }   # 3: done, with warnings
on_redb() { raftlog "$@" ${LAYOUT:+--redb-layout "$LAYOUT"} ${CODEC:+--redb-codec "$CODEC"}; }
migrate() { on_redb migrate "$LOG" "$NEW_LOG" --to fastlog --in-place --strict ${STATE:+--other-tables-to "$STATE"} "$@"; }
dry_run() { migrate --dry-run "$@"; }
is_in_data() { case $(realpath "$1")/ in "$(realpath "$DATA")"/*) ;; *) return 1 ;; esac; }
# The log may be behind a link in DATA, so each directory in its path is checked.
leads_through_data() { is_in_data "$1" || { [ "$1" != "$(dirname "$1")" ] && leads_through_data "$(dirname "$1")"; }; }
flags="For the flags --other-tables-to, --redb-layout and --redb-codec, set STATE, LAYOUT and CODEC."
unfinished="If an earlier run was interrupted after the conversion, start the application, and run: raftlog discard '$LOG' --move-to '$BACKUPS'"
kib() { du -sk "$@" | awk '{ sum += $1 } END { print sum }'; }
disk() { df -Pk "$1" | awk -v column="$2" 'NR == 2 { print $column }'; }   # 4: free KiB, 6: mount point
field() { sed -n "s/.*\"$1\": *\([0-9]*\).*/\1/p" | head -n 1; }

has_copy() { [ -f "$copy/source" ] && [ "$(tail -n +2 "$copy/source")" = "$(realpath "$DATA")" ]; }
# Without its file `source`, a half-removed copy is never packed.
remove_copy() { [ -z "$copy" ] || { rm -f "$copy/source"; rm -rf "$copy"; }; }
pack() {
    [ -e "$archive" ] || lenient on_redb backup --quiet --yes "$DATA" "$archive" --from-copy "$copy"
    echo "backed up to $archive"
}
checked=
check_archive() { checked=$(lenient raftlog verify --json "$archive") || raftlog verify "$archive"; }
finish() {
    pack
    [ -n "$checked" ] || check_archive
    echo "converted through index $(printf '%s\n' "$checked" | field last_index)"
    raftlog discard "$LOG" --to "$BACKUPS"
    remove_copy
}
new_log_bytes() { dry_run ${live:+--live} --json 2> /dev/null | field space_needed_bytes; }
# A running application (exit 11) is not disturbed: raftlog works on a live copy.
rehearse() {
    code=0 live=; plan=$(lenient dry_run 2>&1) || code=$?
    [ "$code" -ne 11 ] || live=yes
    if [ -n "$live" ]; then code=0; plan=$(lenient dry_run --live 2>&1) || code=$?; fi
    backup=0; said=$(on_redb backup --dry-run --yes ${live:+--live} "$DATA" "$archive" 2>&1) || backup=$?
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
    [ "$free" -lt $((3 * $(kib -H "$DATA" "$LOG"))) ] || return 0
    # Only packing shows how large the archive is.
    needed=$(on_redb backup --quiet ${live:+--live} "$DATA" - 2> /dev/null | wc -c)
    if [ "$(disk "$BACKUPS" 6)" = "$(disk "$LOG" 6)" ]; then needed=$((needed + $(new_log_bytes) + 0)); fi
    [ "$free" -ge $((needed / 1024)) ] || refuse 14 "BACKUPS needs $((needed / 1024)) KiB, but only $free KiB are free."
}
# The old files leave after the start, unless the disk lacks room for the log to double and 256 MiB more.
start_and_finish() {
    code=0
    if [ "$(disk "$NEW_LOG" 4)" -gt $(($(kib -H "$NEW_LOG") + 262144)) ]; then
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
[ -e "$LOG" ] || refuse 10 "LOG is $LOG, which does not exist."
moved=$(raftlog runbook redb-to-fastlog --moved-to "$LOG") || moved=
if [ -n "$moved" ] && has_copy; then NEW_LOG=$moved; resume "$NEW_LOG"; fi
[ "$moved" != "$LOG" ] || refuse 12 "LOG is $LOG, which is already a FastLog. $unfinished"
if [ ! -d "$BACKUPS" ] || [ ! -w "$BACKUPS" ]; then refuse 2 "BACKUPS is $BACKUPS, which is not a writable directory."; fi
is_in_data "$LOG" || leads_through_data "$(CDPATH='' cd -- "$(dirname "$LOG")" && pwd)" || refuse 10 "LOG is $LOG, which is not in $DATA."
if is_in_data "$BACKUPS"; then refuse 12 "BACKUPS is $BACKUPS, which is inside $DATA."; fi
for new in "$archive" ${STATE:+"$STATE"}; do
    [ -e "$new" ] || continue
    [ -z "$moved" ] || refuse 12 "$new already exists. $unfinished"
    [ "$new" = "$archive" ] || refuse 12 "$new already exists. STATE must name a new file."
    refuse 12 "$new already exists. Move that earlier backup elsewhere, or use another BACKUPS."
done
for line in "$STOP" "$START"; do command -v "${line%% *}" > /dev/null || refuse 2 "There is no such command: $line"; done
if [ -d "$copy" ] && [ -f "$copy/source" ] && ! has_copy; then refuse 12 "$copy is the copy of another node: finish that node first, or use another BACKUPS."; fi
rehearse
if [ -e "$copy" ]; then
    earlier=$(mktemp -d "$BACKUPS/interrupted.XXXXXX")
    mv "$copy" "$earlier"
    echo "note: the copy of an interrupted run is now in $earlier" >&2
fi

$STOP
lenient on_redb backup --quiet --yes "$DATA" "$archive" --copy-to "$copy"
[ -d "$copy" ] || check_archive     # a damaged node gets its archive at once
code=0; migrate || code=$?
case $code in
0) ;;
3) raftlog verify --strict --alone "$NEW_LOG" ;;   # the warning may concern another file
2 | 11 | 12) remove_copy; rm -f "$archive"; refuse "$code" "STOP has run: start the previous application again, or repeat this script. $flags" ;;
*) pack; remove_copy; exit "$code" ;;
esac
start_and_finish
