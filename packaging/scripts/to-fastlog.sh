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
archive=$BACKUPS/node.tar.gz
refuse() { echo "Nothing was changed. $2" >&2; exit "$1"; }
lenient() { "$@" || { code=$?; [ "$code" -eq 3 ] || return "$code"; }; }   # 3: done, with warnings
on_redb() { raftlog "$@" ${LAYOUT:+--redb-layout "$LAYOUT"} ${CODEC:+--redb-codec "$CODEC"}; }
convert() { lenient on_redb migrate "$LOG" "$NEW_LOG" --to fastlog --in-place ${STATE:+--other-tables-to "$STATE"} "$@"; }
is_in_data() { case $(realpath "$1")/ in "$(realpath "$DATA")"/*) ;; *) return 1 ;; esac; }
# The log may be behind a link in DATA, so each directory in its path is checked.
leads_through_data() { is_in_data "$1" || { [ "$1" != "$(dirname "$1")" ] && leads_through_data "$(dirname "$1")"; }; }
flags="For the flags --other-tables-to, --redb-layout and --redb-codec, set STATE, LAYOUT and CODEC."

[ -d "$DATA" ] || refuse 10 "DATA is $DATA, which is not a directory."
[ -e "$LOG" ] || refuse 10 "LOG is $LOG, which does not exist."
[ "$(raftlog runbook redb-to-fastlog --moved-to "$LOG")" != "$LOG" ] || refuse 12 "LOG is $LOG, which is already a FastLog."
if [ ! -d "$BACKUPS" ] || [ ! -w "$BACKUPS" ]; then refuse 2 "BACKUPS is $BACKUPS, which is not a writable directory."; fi
is_in_data "$LOG" || leads_through_data "$(CDPATH='' cd -- "$(dirname "$LOG")" && pwd)" || refuse 10 "LOG is $LOG, which is not in $DATA."
if is_in_data "$BACKUPS"; then refuse 12 "BACKUPS is $BACKUPS, which is inside $DATA."; fi
for new in "$archive" ${STATE:+"$STATE"}; do [ ! -e "$new" ] || refuse 12 "$new already exists."; done
for line in "$STOP" "$START"; do command -v "${line%% *}" > /dev/null || refuse 2 "There is no such command: $line"; done
# While the application runs (exit 11), raftlog can check only the settings.
code=0; plan=$(convert --dry-run 2>&1) || code=$?
case $code in 0 | 11) ;; *) printf '%s\n' "$plan" >&2; refuse "$code" "$flags" ;; esac
live=; [ "$code" -eq 0 ] || live=yes
code=0; plan=$(on_redb backup --dry-run ${live:+--live} "$DATA" "$archive" 2>&1) || code=$?
if [ "$code" -eq 12 ]; then printf '%s\n' "$plan" >&2; refuse 12 "The backup would fail."; fi

$STOP
convert --dry-run --quiet || refuse $? "$flags"
lenient on_redb backup --quiet "$DATA" "$archive"
lenient raftlog verify "$archive"
echo "backed up to $archive"
on_redb verify --strict --alone "$LOG"
convert
raftlog verify --strict --alone "$NEW_LOG"
echo "converted through index $(raftlog inspect --json "$NEW_LOG" | sed -n 's/.*"last_index": *\([0-9]*\).*/\1/p' | head -n 1)"
raftlog discard "$LOG" --to "$BACKUPS"
$START
