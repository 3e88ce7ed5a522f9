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
refuse() { echo "Nothing was changed. $2" >&2; exit "$1"; }
lenient() { "$@" || { code=$?; [ "$code" -eq 3 ] || return "$code"; }; }   # 3: done, with warnings
convert() {
    for key in ${KEYS:-}; do set -- "$@" --redb-key "$key"; done
    lenient raftlog migrate "$NEW_LOG" "$LOG" --to redb --in-place ${STATE:+--other-tables-from "$STATE"} \
        ${SCHEMA:+--to-redb-schema "$SCHEMA"} ${REDB_FORMAT:+--redb-format "$REDB_FORMAT"} \
        ${LAYOUT:+--redb-layout "$LAYOUT"} "$@"
}
flags="For the flags --other-tables-from, --to-redb-schema and --redb-key, set STATE, SCHEMA and KEYS."

[ -d "$DATA" ] || refuse 10 "DATA is $DATA, which is not a directory."
[ -d "$NEW_LOG" ] || [ ! -e "$NEW_LOG.importing" ] || refuse 10 "An import was interrupted: start the new application once."
for old in "$NEW_LOG" ${STATE:+"$STATE"}; do [ -e "$old" ] || refuse 10 "$old does not exist."; done
if [ ! -d "$BACKUPS" ] || [ ! -w "$BACKUPS" ]; then refuse 2 "BACKUPS is $BACKUPS, which is not a writable directory."; fi
case $(realpath "$NEW_LOG") in "$(realpath "$DATA")"/*) ;; *) DATA=$NEW_LOG ;; esac   # the log is on a separate disk
case $(realpath "$BACKUPS")/ in "$(realpath "$DATA")"/*) refuse 12 "BACKUPS is $BACKUPS, which is inside $DATA." ;; esac
for line in "$STOP" "$START"; do command -v "${line%% *}" > /dev/null || refuse 2 "There is no such command: $line"; done
# While the application runs (exit 11), raftlog can check only the settings.
code=0; plan=$(convert --dry-run 2>&1) || code=$?
case $code in 0 | 11) ;; *) printf '%s\n' "$plan" >&2; refuse "$code" "$flags" ;; esac

$STOP
convert --dry-run --quiet || refuse $? "$flags"
# An earlier rollback may have used the same directory.
[ ! -e "$BACKUPS/node-before-the-way-back.tar.gz" ] || BACKUPS=$(mktemp -d "$BACKUPS/again.XXXXXX")
lenient raftlog backup --quiet "$DATA" "$BACKUPS/node-before-the-way-back.tar.gz"
echo "backed up to $BACKUPS/node-before-the-way-back.tar.gz"
convert
raftlog discard "$NEW_LOG" --move-to "$BACKUPS"
raftlog discard --quiet "$LOG" --move-to "$BACKUPS"      # the file that an import has kept
$START
