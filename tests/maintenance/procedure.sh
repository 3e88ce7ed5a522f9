#!/bin/bash
# Takes stopped, healthy nodes from redb to FastLog and back. Every command must exit with 0.
#
# Usage: BACKUPS=DIR [LAYOUT=FILE] [STATE=PATH] procedure.sh NODE...
#
#   NODE      the data directory of a node; several nodes must belong to one cluster
#   BACKUPS   an empty directory outside the nodes
#   LAYOUT    only if raftlog asks for it: the file for --redb-layout
#   STATE     only if the state machine is in the log's file: a new file for it. {} stands for NODE
#
# raftlog must be on PATH. Each command is printed after "+ ".
set -euo pipefail
: "${BACKUPS:?is the directory for backups: set it}" "${1:?is a data directory: specify it}"

run() { echo "+ raftlog $*"; raftlog "$@"; }
# Only for the commands that have neither a FastLog nor a backup, which record the layout.
with_layout() { run "$@" ${LAYOUT:+--redb-layout "$LAYOUT"}; }

with_layout verify "$@"
if [ $# -gt 1 ]; then with_layout compare "$@"; fi
number=0
for node in "$@"; do
    number=$((number + 1))
    archive=$BACKUPS/$number.tar.gz
    state=${STATE:+${STATE//'{}'/$node}}
    with_layout backup "$node" "$archive"
    run verify "$archive"
    with_layout migrate "$node" --in-place --to fastlog ${state:+--other-tables-to "$state"}
    run diff "$archive" "$node"
    run verify "$node" --before-start
    # One node is on FastLog, and the others are on redb.
    if [ $# -gt 1 ]; then run compare "$@"; fi
    run migrate "$node" --in-place --to redb ${state:+--other-tables-from "$state"}
    run diff "$archive" "$node"
    run restore "$archive" "$node" --in-place
    run discard "$node"
    run diff "$archive" "$node"
done
