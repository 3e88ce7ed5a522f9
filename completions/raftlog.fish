# Print an optspec for argparse to handle cmd's options that are independent of any subcommand.
function __fish_raftlog_global_optspecs
    string join \n color= h/help V/version
end

function __fish_raftlog_needs_command
    # Figure out if the current invocation already has a command.
    set -l cmd (commandline -opc)
    set -e cmd[1]
    argparse -s (__fish_raftlog_global_optspecs) -- $cmd 2>/dev/null
    or return
    if set -q argv[1]
        # Also print the command, so this can be used to figure out what it is.
        echo $argv[1]
        return 1
    end
    return 0
end

function __fish_raftlog_using_subcommand
    set -l cmd (__fish_raftlog_needs_command)
    test -z "$cmd"
    and return 1
    contains -- $cmd[1] $argv
end

complete -c raftlog -n "__fish_raftlog_needs_command" -l color -d 'When to use colour (auto also obeys NO_COLOR and CLICOLOR_FORCE)' -r -f -a "auto\t'On a terminal'
always\t'Always'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_needs_command" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c raftlog -n "__fish_raftlog_needs_command" -s V -l version -d 'Print version'
complete -c raftlog -n "__fish_raftlog_needs_command" -f -a "inspect" -d 'Show a log, its statistics, or its entries by key, text or time'
complete -c raftlog -n "__fish_raftlog_needs_command" -f -a "show" -d 'Show a log, its statistics, or its entries by key, text or time'
complete -c raftlog -n "__fish_raftlog_needs_command" -f -a "status" -d 'Show a log, its statistics, or its entries by key, text or time'
complete -c raftlog -n "__fish_raftlog_needs_command" -f -a "dump" -d 'Dump the HardState (term, vote and commit index) and the entries'
complete -c raftlog -n "__fish_raftlog_needs_command" -f -a "ls" -d 'List the keys in a node, a backup or a snapshot, as of any entry'
complete -c raftlog -n "__fish_raftlog_needs_command" -f -a "get" -d 'Print the value of a key, as of any entry'
complete -c raftlog -n "__fish_raftlog_needs_command" -f -a "verify" -d 'Verify stores or backups: find damage, and say what to do'
complete -c raftlog -n "__fish_raftlog_needs_command" -f -a "check" -d 'Verify stores or backups: find damage, and say what to do'
complete -c raftlog -n "__fish_raftlog_needs_command" -f -a "migrate" -d 'Convert a log, such as redb to FastLog, and compare the copy'
complete -c raftlog -n "__fish_raftlog_needs_command" -f -a "convert" -d 'Convert a log, such as redb to FastLog, and compare the copy'
complete -c raftlog -n "__fish_raftlog_needs_command" -f -a "rollback" -d 'Go back from FastLog to redb, keeping all writes made since'
complete -c raftlog -n "__fish_raftlog_needs_command" -f -a "compact" -d 'Shrink a log file that is mostly free space'
complete -c raftlog -n "__fish_raftlog_needs_command" -f -a "backup" -d 'Back up a store or data directory into an archive'
complete -c raftlog -n "__fish_raftlog_needs_command" -f -a "restore" -d 'Get a node back from a backup, without its later writes'
complete -c raftlog -n "__fish_raftlog_needs_command" -f -a "diff" -d 'Check that two copies of one log are equal, in any formats'
complete -c raftlog -n "__fish_raftlog_needs_command" -f -a "simulate" -d 'Simulate crashes: what each durability level can lose'
complete -c raftlog -n "__fish_raftlog_needs_command" -f -a "summary" -d 'Print a summary of a node, to run compare on another machine'
complete -c raftlog -n "__fish_raftlog_needs_command" -f -a "compare" -d 'Check that the nodes of a cluster agree, and which can lead'
complete -c raftlog -n "__fish_raftlog_needs_command" -f -a "recover" -d 'Get a leader after most nodes are lost, or have new addresses'
complete -c raftlog -n "__fish_raftlog_needs_command" -f -a "repair" -d 'Fix a node whose files are damaged, or save what is readable'
complete -c raftlog -n "__fish_raftlog_needs_command" -f -a "rewind" -d 'Undo an unwanted write: go back to before an entry, or skip it'
complete -c raftlog -n "__fish_raftlog_needs_command" -f -a "apply" -d 'Install a result of repair, rewind, compact or migrate'
complete -c raftlog -n "__fish_raftlog_needs_command" -f -a "revert" -d 'Undo raftlog\'s last change, if the node has not run since'
complete -c raftlog -n "__fish_raftlog_needs_command" -f -a "discard" -d 'Delete the old files that a change has kept for revert'
complete -c raftlog -n "__fish_raftlog_needs_command" -f -a "export" -d 'Print keys or jobs as JSON, or as a script that restores them'
complete -c raftlog -n "__fish_raftlog_needs_command" -f -a "runbook" -d 'Print a script that converts the logs of a cluster, and back'
complete -c raftlog -n "__fish_raftlog_needs_command" -f -a "bench" -d 'Measure log engines and commands on this machine'
complete -c raftlog -n "__fish_raftlog_needs_command" -f -a "formats" -d 'List the formats that raftlog recognises, reads and writes'
complete -c raftlog -n "__fish_raftlog_needs_command" -f -a "explain" -d 'Explain a finding, an exit code, a loss or a term'
complete -c raftlog -n "__fish_raftlog_needs_command" -f -a "schema" -d 'Print the JSON Schema of a command\'s output'
complete -c raftlog -n "__fish_raftlog_needs_command" -f -a "completions" -d 'Print the completion script for a shell'
complete -c raftlog -n "__fish_raftlog_needs_command" -f -a "man" -d 'Write the manual pages into a directory'
complete -c raftlog -n "__fish_raftlog_using_subcommand inspect" -l group -d 'Only the group with this name' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand inspect" -l index -d 'Only these indexes: 100..200, 100-200, 42' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand inspect" -l from -d 'The same as --index INDEX..' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand inspect" -l to -d 'The same as --index ..INDEX' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand inspect" -s n -l last -d 'Only the last N matching entries of each group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand inspect" -l term -d 'Only these terms, in the same range syntax as --index' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand inspect" -l kind -d 'Only entries of these kinds' -r -f -a "command\t''
noop\t''
barrier\t''
configuration\t''
add-peer\t''
remove-peer\t''
conf-change\t''
conf-change-v2\t''
unknown\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand inspect" -l grep -d 'Only entries that contain this text' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand inspect" -l key -d 'The history of a key, job or variable; see --prefix' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand inspect" -l prefix -d 'Like --key, for all names that begin with this text' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand inspect" -l since -d 'Only entries since 2h, yesterday, 14:00; see --until' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand inspect" -l until -d 'Only entries until this time, in the same syntax as --since' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand inspect" -l limit -d 'Print at most this many lines' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand inspect" -l payload -d 'How to show payloads' -r -f -a "none\t'only the size'
digest\t'the SHA-256'
hex\t'all bytes in hexadecimal'
base64\t'all bytes in base64'
utf8\t'as text, or base64 if it is not text; etcd requests are decoded'
auto\t'decoded if raftlog recognises the application, else base64 (text output shows JSON, text, and the text inside binary data); for etcd only the method, the key and the size of the value'
readable\t'human-readable: decoded with values, or as text, also in JSON arrays of bytes'"
complete -c raftlog -n "__fish_raftlog_using_subcommand inspect" -l pause -d 'If the files change too fast, pause the server for at most this long in total: 200ms' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand inspect" -l lock-timeout -d 'Wait this long for a store that is in use: 500ms, 5s, 2m' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand inspect" -l output -d 'Output format' -r -f -a "text\t'Human-readable text'
json\t'One JSON document'
jsonl\t'One JSON object per line (for inspect: with --entries or --records)'
csv\t'Comma-separated values (for inspect: with --entries or --records)'"
complete -c raftlog -n "__fish_raftlog_using_subcommand inspect" -l progress -d 'How to show progress, on standard error' -r -f -a "auto\t'Bars on a terminal, a line every 10 s elsewhere'
plain\t'A line every 10 s'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand inspect" -l redb-layout -d 'Layout file that describes where a redb log stores its terms and vote; `inspect --layout` prints one' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand inspect" -l redb-schema -d 'Override the detected redb schema; `raftlog formats` lists the schemas' -r -f -a "raft-boltdb\t''
mocra\t''
zlayer\t''
rivven\t''
tatara\t''
nodedb\t''
sorock\t''
sorock-0.13\t''
hirnd\t''
aspen\t''
blixard\t''
arrow\t''
raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb-any\t''
raftpb\t''
eraftpb\t''
sorock-any\t''
blixard-any\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand inspect" -l redb-logs-table -d 'Table that contains the entries' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand inspect" -l redb-conf-table -d 'Table that contains the vote and term; {} stands for the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand inspect" -l redb-codec -d 'Encoding of the entries' -r -f -a "raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb\t''
raftpb\t''
eraftpb\t''
sorock\t''
blixard\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand inspect" -l redb-group-pattern -d 'Name pattern for per-group entry tables, such as log-{}; {} stands for the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand inspect" -l redb-file-pattern -d 'Name pattern for per-group files in a directory, such as group-{}.redb; {} is the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand inspect" -l reading -d 'How to read a raft-fastlog file: `meant` omits deleted entries; `loader` includes those that the server restores at startup' -r -f -a "meant\t''
loader\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand inspect" -l wal-dir -d 'The value of etcd\'s own --wal-dir flag; repeat it for each node, in the order of the nodes' -r -f -a "(__fish_complete_directories)"
complete -c raftlog -n "__fish_raftlog_using_subcommand inspect" -l color -d 'When to use colour (auto also obeys NO_COLOR and CLICOLOR_FORCE)' -r -f -a "auto\t'On a terminal'
always\t'Always'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand inspect" -l entries -d 'List the entries, each with its request and key'
complete -c raftlog -n "__fish_raftlog_using_subcommand inspect" -l state -d 'Show term, vote, commit index and all other state keys'
complete -c raftlog -n "__fish_raftlog_using_subcommand inspect" -l records -d 'List the records as stored in the files, including damaged and replaced ones'
complete -c raftlog -n "__fish_raftlog_using_subcommand inspect" -l stats -d 'Show statistics by request, key, size and term'
complete -c raftlog -n "__fish_raftlog_using_subcommand inspect" -l unnamed -d 'Only the unnamed group, in a store that also has named groups'
complete -c raftlog -n "__fish_raftlog_using_subcommand inspect" -s f -l follow -d 'Keep printing new entries while the server writes them'
complete -c raftlog -n "__fish_raftlog_using_subcommand inspect" -l live -d 'Work on a live copy while the server runs'
complete -c raftlog -n "__fish_raftlog_using_subcommand inspect" -l alone -d 'Read the log alone, without the snapshots and other files next to it'
complete -c raftlog -n "__fish_raftlog_using_subcommand inspect" -l json -d 'Short for --output json, or for jsonl if entries or records are listed'
complete -c raftlog -n "__fish_raftlog_using_subcommand inspect" -s q -l quiet -d 'Print only errors, requested data and plans'
complete -c raftlog -n "__fish_raftlog_using_subcommand inspect" -s v -l verbose -d 'Also print details, how the format was recognised, and how long the command took'
complete -c raftlog -n "__fish_raftlog_using_subcommand inspect" -l layout -d 'Print the layout file of a redb log, which describes where its terms and vote are stored'
complete -c raftlog -n "__fish_raftlog_using_subcommand inspect" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c raftlog -n "__fish_raftlog_using_subcommand show" -l group -d 'Only the group with this name' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand show" -l index -d 'Only these indexes: 100..200, 100-200, 42' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand show" -l from -d 'The same as --index INDEX..' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand show" -l to -d 'The same as --index ..INDEX' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand show" -s n -l last -d 'Only the last N matching entries of each group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand show" -l term -d 'Only these terms, in the same range syntax as --index' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand show" -l kind -d 'Only entries of these kinds' -r -f -a "command\t''
noop\t''
barrier\t''
configuration\t''
add-peer\t''
remove-peer\t''
conf-change\t''
conf-change-v2\t''
unknown\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand show" -l grep -d 'Only entries that contain this text' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand show" -l key -d 'The history of a key, job or variable; see --prefix' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand show" -l prefix -d 'Like --key, for all names that begin with this text' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand show" -l since -d 'Only entries since 2h, yesterday, 14:00; see --until' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand show" -l until -d 'Only entries until this time, in the same syntax as --since' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand show" -l limit -d 'Print at most this many lines' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand show" -l payload -d 'How to show payloads' -r -f -a "none\t'only the size'
digest\t'the SHA-256'
hex\t'all bytes in hexadecimal'
base64\t'all bytes in base64'
utf8\t'as text, or base64 if it is not text; etcd requests are decoded'
auto\t'decoded if raftlog recognises the application, else base64 (text output shows JSON, text, and the text inside binary data); for etcd only the method, the key and the size of the value'
readable\t'human-readable: decoded with values, or as text, also in JSON arrays of bytes'"
complete -c raftlog -n "__fish_raftlog_using_subcommand show" -l pause -d 'If the files change too fast, pause the server for at most this long in total: 200ms' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand show" -l lock-timeout -d 'Wait this long for a store that is in use: 500ms, 5s, 2m' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand show" -l output -d 'Output format' -r -f -a "text\t'Human-readable text'
json\t'One JSON document'
jsonl\t'One JSON object per line (for inspect: with --entries or --records)'
csv\t'Comma-separated values (for inspect: with --entries or --records)'"
complete -c raftlog -n "__fish_raftlog_using_subcommand show" -l progress -d 'How to show progress, on standard error' -r -f -a "auto\t'Bars on a terminal, a line every 10 s elsewhere'
plain\t'A line every 10 s'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand show" -l redb-layout -d 'Layout file that describes where a redb log stores its terms and vote; `inspect --layout` prints one' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand show" -l redb-schema -d 'Override the detected redb schema; `raftlog formats` lists the schemas' -r -f -a "raft-boltdb\t''
mocra\t''
zlayer\t''
rivven\t''
tatara\t''
nodedb\t''
sorock\t''
sorock-0.13\t''
hirnd\t''
aspen\t''
blixard\t''
arrow\t''
raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb-any\t''
raftpb\t''
eraftpb\t''
sorock-any\t''
blixard-any\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand show" -l redb-logs-table -d 'Table that contains the entries' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand show" -l redb-conf-table -d 'Table that contains the vote and term; {} stands for the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand show" -l redb-codec -d 'Encoding of the entries' -r -f -a "raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb\t''
raftpb\t''
eraftpb\t''
sorock\t''
blixard\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand show" -l redb-group-pattern -d 'Name pattern for per-group entry tables, such as log-{}; {} stands for the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand show" -l redb-file-pattern -d 'Name pattern for per-group files in a directory, such as group-{}.redb; {} is the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand show" -l reading -d 'How to read a raft-fastlog file: `meant` omits deleted entries; `loader` includes those that the server restores at startup' -r -f -a "meant\t''
loader\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand show" -l wal-dir -d 'The value of etcd\'s own --wal-dir flag; repeat it for each node, in the order of the nodes' -r -f -a "(__fish_complete_directories)"
complete -c raftlog -n "__fish_raftlog_using_subcommand show" -l color -d 'When to use colour (auto also obeys NO_COLOR and CLICOLOR_FORCE)' -r -f -a "auto\t'On a terminal'
always\t'Always'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand show" -l entries -d 'List the entries, each with its request and key'
complete -c raftlog -n "__fish_raftlog_using_subcommand show" -l state -d 'Show term, vote, commit index and all other state keys'
complete -c raftlog -n "__fish_raftlog_using_subcommand show" -l records -d 'List the records as stored in the files, including damaged and replaced ones'
complete -c raftlog -n "__fish_raftlog_using_subcommand show" -l stats -d 'Show statistics by request, key, size and term'
complete -c raftlog -n "__fish_raftlog_using_subcommand show" -l unnamed -d 'Only the unnamed group, in a store that also has named groups'
complete -c raftlog -n "__fish_raftlog_using_subcommand show" -s f -l follow -d 'Keep printing new entries while the server writes them'
complete -c raftlog -n "__fish_raftlog_using_subcommand show" -l live -d 'Work on a live copy while the server runs'
complete -c raftlog -n "__fish_raftlog_using_subcommand show" -l alone -d 'Read the log alone, without the snapshots and other files next to it'
complete -c raftlog -n "__fish_raftlog_using_subcommand show" -l json -d 'Short for --output json, or for jsonl if entries or records are listed'
complete -c raftlog -n "__fish_raftlog_using_subcommand show" -s q -l quiet -d 'Print only errors, requested data and plans'
complete -c raftlog -n "__fish_raftlog_using_subcommand show" -s v -l verbose -d 'Also print details, how the format was recognised, and how long the command took'
complete -c raftlog -n "__fish_raftlog_using_subcommand show" -l layout -d 'Print the layout file of a redb log, which describes where its terms and vote are stored'
complete -c raftlog -n "__fish_raftlog_using_subcommand show" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c raftlog -n "__fish_raftlog_using_subcommand status" -l group -d 'Only the group with this name' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand status" -l index -d 'Only these indexes: 100..200, 100-200, 42' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand status" -l from -d 'The same as --index INDEX..' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand status" -l to -d 'The same as --index ..INDEX' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand status" -s n -l last -d 'Only the last N matching entries of each group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand status" -l term -d 'Only these terms, in the same range syntax as --index' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand status" -l kind -d 'Only entries of these kinds' -r -f -a "command\t''
noop\t''
barrier\t''
configuration\t''
add-peer\t''
remove-peer\t''
conf-change\t''
conf-change-v2\t''
unknown\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand status" -l grep -d 'Only entries that contain this text' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand status" -l key -d 'The history of a key, job or variable; see --prefix' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand status" -l prefix -d 'Like --key, for all names that begin with this text' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand status" -l since -d 'Only entries since 2h, yesterday, 14:00; see --until' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand status" -l until -d 'Only entries until this time, in the same syntax as --since' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand status" -l limit -d 'Print at most this many lines' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand status" -l payload -d 'How to show payloads' -r -f -a "none\t'only the size'
digest\t'the SHA-256'
hex\t'all bytes in hexadecimal'
base64\t'all bytes in base64'
utf8\t'as text, or base64 if it is not text; etcd requests are decoded'
auto\t'decoded if raftlog recognises the application, else base64 (text output shows JSON, text, and the text inside binary data); for etcd only the method, the key and the size of the value'
readable\t'human-readable: decoded with values, or as text, also in JSON arrays of bytes'"
complete -c raftlog -n "__fish_raftlog_using_subcommand status" -l pause -d 'If the files change too fast, pause the server for at most this long in total: 200ms' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand status" -l lock-timeout -d 'Wait this long for a store that is in use: 500ms, 5s, 2m' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand status" -l output -d 'Output format' -r -f -a "text\t'Human-readable text'
json\t'One JSON document'
jsonl\t'One JSON object per line (for inspect: with --entries or --records)'
csv\t'Comma-separated values (for inspect: with --entries or --records)'"
complete -c raftlog -n "__fish_raftlog_using_subcommand status" -l progress -d 'How to show progress, on standard error' -r -f -a "auto\t'Bars on a terminal, a line every 10 s elsewhere'
plain\t'A line every 10 s'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand status" -l redb-layout -d 'Layout file that describes where a redb log stores its terms and vote; `inspect --layout` prints one' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand status" -l redb-schema -d 'Override the detected redb schema; `raftlog formats` lists the schemas' -r -f -a "raft-boltdb\t''
mocra\t''
zlayer\t''
rivven\t''
tatara\t''
nodedb\t''
sorock\t''
sorock-0.13\t''
hirnd\t''
aspen\t''
blixard\t''
arrow\t''
raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb-any\t''
raftpb\t''
eraftpb\t''
sorock-any\t''
blixard-any\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand status" -l redb-logs-table -d 'Table that contains the entries' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand status" -l redb-conf-table -d 'Table that contains the vote and term; {} stands for the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand status" -l redb-codec -d 'Encoding of the entries' -r -f -a "raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb\t''
raftpb\t''
eraftpb\t''
sorock\t''
blixard\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand status" -l redb-group-pattern -d 'Name pattern for per-group entry tables, such as log-{}; {} stands for the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand status" -l redb-file-pattern -d 'Name pattern for per-group files in a directory, such as group-{}.redb; {} is the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand status" -l reading -d 'How to read a raft-fastlog file: `meant` omits deleted entries; `loader` includes those that the server restores at startup' -r -f -a "meant\t''
loader\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand status" -l wal-dir -d 'The value of etcd\'s own --wal-dir flag; repeat it for each node, in the order of the nodes' -r -f -a "(__fish_complete_directories)"
complete -c raftlog -n "__fish_raftlog_using_subcommand status" -l color -d 'When to use colour (auto also obeys NO_COLOR and CLICOLOR_FORCE)' -r -f -a "auto\t'On a terminal'
always\t'Always'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand status" -l entries -d 'List the entries, each with its request and key'
complete -c raftlog -n "__fish_raftlog_using_subcommand status" -l state -d 'Show term, vote, commit index and all other state keys'
complete -c raftlog -n "__fish_raftlog_using_subcommand status" -l records -d 'List the records as stored in the files, including damaged and replaced ones'
complete -c raftlog -n "__fish_raftlog_using_subcommand status" -l stats -d 'Show statistics by request, key, size and term'
complete -c raftlog -n "__fish_raftlog_using_subcommand status" -l unnamed -d 'Only the unnamed group, in a store that also has named groups'
complete -c raftlog -n "__fish_raftlog_using_subcommand status" -s f -l follow -d 'Keep printing new entries while the server writes them'
complete -c raftlog -n "__fish_raftlog_using_subcommand status" -l live -d 'Work on a live copy while the server runs'
complete -c raftlog -n "__fish_raftlog_using_subcommand status" -l alone -d 'Read the log alone, without the snapshots and other files next to it'
complete -c raftlog -n "__fish_raftlog_using_subcommand status" -l json -d 'Short for --output json, or for jsonl if entries or records are listed'
complete -c raftlog -n "__fish_raftlog_using_subcommand status" -s q -l quiet -d 'Print only errors, requested data and plans'
complete -c raftlog -n "__fish_raftlog_using_subcommand status" -s v -l verbose -d 'Also print details, how the format was recognised, and how long the command took'
complete -c raftlog -n "__fish_raftlog_using_subcommand status" -l layout -d 'Print the layout file of a redb log, which describes where its terms and vote are stored'
complete -c raftlog -n "__fish_raftlog_using_subcommand status" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c raftlog -n "__fish_raftlog_using_subcommand dump" -l group -d 'Only the group with this name' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand dump" -l index -d 'Only these indexes: 100..200, 100-200, 42' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand dump" -l from -d 'The same as --index INDEX..' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand dump" -l to -d 'The same as --index ..INDEX' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand dump" -s n -l last -d 'Only the last N matching entries of each group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand dump" -l term -d 'Only these terms, in the same range syntax as --index' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand dump" -l kind -d 'Only entries of these kinds' -r -f -a "command\t''
noop\t''
barrier\t''
configuration\t''
add-peer\t''
remove-peer\t''
conf-change\t''
conf-change-v2\t''
unknown\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand dump" -l grep -d 'Only entries that contain this text' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand dump" -l key -d 'The history of a key, job or variable; see --prefix' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand dump" -l prefix -d 'Like --key, for all names that begin with this text' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand dump" -l since -d 'Only entries since 2h, yesterday, 14:00; see --until' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand dump" -l until -d 'Only entries until this time, in the same syntax as --since' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand dump" -l limit -d 'Print at most this many lines' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand dump" -l pause -d 'If the files change too fast, pause the server for at most this long in total: 200ms' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand dump" -l lock-timeout -d 'Wait this long for a store that is in use: 500ms, 5s, 2m' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand dump" -l output -d 'Output format' -r -f -a "text\t'Human-readable text'
json\t'One JSON document'
jsonl\t'One JSON object per line (for inspect: with --entries or --records)'
csv\t'Comma-separated values (for inspect: with --entries or --records)'"
complete -c raftlog -n "__fish_raftlog_using_subcommand dump" -l progress -d 'How to show progress, on standard error' -r -f -a "auto\t'Bars on a terminal, a line every 10 s elsewhere'
plain\t'A line every 10 s'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand dump" -l payload -d 'How to show payloads' -r -f -a "none\t'only the size'
digest\t'the SHA-256'
hex\t'all bytes in hexadecimal'
base64\t'all bytes in base64'
utf8\t'as text, or base64 if it is not text; etcd requests are decoded'
auto\t'decoded if raftlog recognises the application, else base64 (text output shows JSON, text, and the text inside binary data); for etcd only the method, the key and the size of the value'
readable\t'human-readable: decoded with values, or as text, also in JSON arrays of bytes'"
complete -c raftlog -n "__fish_raftlog_using_subcommand dump" -l redb-layout -d 'Layout file that describes where a redb log stores its terms and vote; `inspect --layout` prints one' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand dump" -l redb-schema -d 'Override the detected redb schema; `raftlog formats` lists the schemas' -r -f -a "raft-boltdb\t''
mocra\t''
zlayer\t''
rivven\t''
tatara\t''
nodedb\t''
sorock\t''
sorock-0.13\t''
hirnd\t''
aspen\t''
blixard\t''
arrow\t''
raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb-any\t''
raftpb\t''
eraftpb\t''
sorock-any\t''
blixard-any\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand dump" -l redb-logs-table -d 'Table that contains the entries' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand dump" -l redb-conf-table -d 'Table that contains the vote and term; {} stands for the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand dump" -l redb-codec -d 'Encoding of the entries' -r -f -a "raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb\t''
raftpb\t''
eraftpb\t''
sorock\t''
blixard\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand dump" -l redb-group-pattern -d 'Name pattern for per-group entry tables, such as log-{}; {} stands for the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand dump" -l redb-file-pattern -d 'Name pattern for per-group files in a directory, such as group-{}.redb; {} is the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand dump" -l reading -d 'How to read a raft-fastlog file: `meant` omits deleted entries; `loader` includes those that the server restores at startup' -r -f -a "meant\t''
loader\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand dump" -l wal-dir -d 'The value of etcd\'s own --wal-dir flag; repeat it for each node, in the order of the nodes' -r -f -a "(__fish_complete_directories)"
complete -c raftlog -n "__fish_raftlog_using_subcommand dump" -l color -d 'When to use colour (auto also obeys NO_COLOR and CLICOLOR_FORCE)' -r -f -a "auto\t'On a terminal'
always\t'Always'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand dump" -l state -d 'Print only the HardState: term, vote and commit index'
complete -c raftlog -n "__fish_raftlog_using_subcommand dump" -l entries -d 'Has no effect: the entries are printed by default'
complete -c raftlog -n "__fish_raftlog_using_subcommand dump" -l unnamed -d 'Only the unnamed group, in a store that also has named groups'
complete -c raftlog -n "__fish_raftlog_using_subcommand dump" -s f -l follow -d 'Keep printing new entries while the server writes them'
complete -c raftlog -n "__fish_raftlog_using_subcommand dump" -l live -d 'Work on a live copy while the server runs'
complete -c raftlog -n "__fish_raftlog_using_subcommand dump" -l alone -d 'Read the log alone, without the snapshots and other files next to it'
complete -c raftlog -n "__fish_raftlog_using_subcommand dump" -l json -d 'Short for --output json, or for jsonl if entries or records are listed'
complete -c raftlog -n "__fish_raftlog_using_subcommand dump" -s q -l quiet -d 'Print only errors, requested data and plans'
complete -c raftlog -n "__fish_raftlog_using_subcommand dump" -s v -l verbose -d 'Also print details, how the format was recognised, and how long the command took'
complete -c raftlog -n "__fish_raftlog_using_subcommand dump" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c raftlog -n "__fish_raftlog_using_subcommand ls" -l before -d 'Use the state just before this entry' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand ls" -l until -d 'Like --before, for the first entry after this time: 14:04, "2026-12-20 14:04", 2h' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand ls" -l base -d 'A backup or a saved snapshot with missing entries or an earlier state; may be repeated' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand ls" -l pause -d 'If the files change too fast, pause the server for at most this long in total: 200ms' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand ls" -l lock-timeout -d 'Wait this long for a store that is in use: 500ms, 5s, 2m' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand ls" -l output -d 'Output format' -r -f -a "text\t'Human-readable text'
json\t'One JSON document'
jsonl\t'One JSON object per line (for inspect: with --entries or --records)'
csv\t'Comma-separated values (for inspect: with --entries or --records)'"
complete -c raftlog -n "__fish_raftlog_using_subcommand ls" -l progress -d 'How to show progress, on standard error' -r -f -a "auto\t'Bars on a terminal, a line every 10 s elsewhere'
plain\t'A line every 10 s'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand ls" -l redb-layout -d 'Layout file that describes where a redb log stores its terms and vote; `inspect --layout` prints one' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand ls" -l redb-schema -d 'Override the detected redb schema; `raftlog formats` lists the schemas' -r -f -a "raft-boltdb\t''
mocra\t''
zlayer\t''
rivven\t''
tatara\t''
nodedb\t''
sorock\t''
sorock-0.13\t''
hirnd\t''
aspen\t''
blixard\t''
arrow\t''
raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb-any\t''
raftpb\t''
eraftpb\t''
sorock-any\t''
blixard-any\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand ls" -l redb-logs-table -d 'Table that contains the entries' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand ls" -l redb-conf-table -d 'Table that contains the vote and term; {} stands for the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand ls" -l redb-codec -d 'Encoding of the entries' -r -f -a "raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb\t''
raftpb\t''
eraftpb\t''
sorock\t''
blixard\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand ls" -l redb-group-pattern -d 'Name pattern for per-group entry tables, such as log-{}; {} stands for the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand ls" -l redb-file-pattern -d 'Name pattern for per-group files in a directory, such as group-{}.redb; {} is the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand ls" -l revision -d 'Use this revision in the history of etcd\'s store or snapshot' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand ls" -l wal-dir -d 'The value of etcd\'s own --wal-dir flag; repeat it for each node, in the order of the nodes' -r -f -a "(__fish_complete_directories)"
complete -c raftlog -n "__fish_raftlog_using_subcommand ls" -l color -d 'When to use colour (auto also obeys NO_COLOR and CLICOLOR_FORCE)' -r -f -a "auto\t'On a terminal'
always\t'Always'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand ls" -s l -l long -d 'Also print the size of each value in bytes, and the revision or index of its last change'
complete -c raftlog -n "__fish_raftlog_using_subcommand ls" -l escaped -d 'The key or prefix is written as ls prints it, with escapes such as \\n and \\x00'
complete -c raftlog -n "__fish_raftlog_using_subcommand ls" -l live -d 'Work on a live copy while the server runs'
complete -c raftlog -n "__fish_raftlog_using_subcommand ls" -l json -d 'Short for --output json, or for jsonl if entries or records are listed'
complete -c raftlog -n "__fish_raftlog_using_subcommand ls" -s q -l quiet -d 'Print only errors, requested data and plans'
complete -c raftlog -n "__fish_raftlog_using_subcommand ls" -s v -l verbose -d 'Also print details, how the format was recognised, and how long the command took'
complete -c raftlog -n "__fish_raftlog_using_subcommand ls" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c raftlog -n "__fish_raftlog_using_subcommand get" -l before -d 'Use the state just before this entry' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand get" -l until -d 'Like --before, for the first entry after this time: 14:04, "2026-12-20 14:04", 2h' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand get" -l base -d 'A backup or a saved snapshot with missing entries or an earlier state; may be repeated' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand get" -l pause -d 'If the files change too fast, pause the server for at most this long in total: 200ms' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand get" -l lock-timeout -d 'Wait this long for a store that is in use: 500ms, 5s, 2m' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand get" -l output -d 'Output format' -r -f -a "text\t'Human-readable text'
json\t'One JSON document'"
complete -c raftlog -n "__fish_raftlog_using_subcommand get" -l progress -d 'How to show progress, on standard error' -r -f -a "auto\t'Bars on a terminal, a line every 10 s elsewhere'
plain\t'A line every 10 s'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand get" -l redb-layout -d 'Layout file that describes where a redb log stores its terms and vote; `inspect --layout` prints one' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand get" -l redb-schema -d 'Override the detected redb schema; `raftlog formats` lists the schemas' -r -f -a "raft-boltdb\t''
mocra\t''
zlayer\t''
rivven\t''
tatara\t''
nodedb\t''
sorock\t''
sorock-0.13\t''
hirnd\t''
aspen\t''
blixard\t''
arrow\t''
raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb-any\t''
raftpb\t''
eraftpb\t''
sorock-any\t''
blixard-any\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand get" -l redb-logs-table -d 'Table that contains the entries' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand get" -l redb-conf-table -d 'Table that contains the vote and term; {} stands for the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand get" -l redb-codec -d 'Encoding of the entries' -r -f -a "raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb\t''
raftpb\t''
eraftpb\t''
sorock\t''
blixard\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand get" -l redb-group-pattern -d 'Name pattern for per-group entry tables, such as log-{}; {} stands for the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand get" -l redb-file-pattern -d 'Name pattern for per-group files in a directory, such as group-{}.redb; {} is the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand get" -l revision -d 'Use this revision in the history of etcd\'s store or snapshot' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand get" -l wal-dir -d 'The value of etcd\'s own --wal-dir flag; repeat it for each node, in the order of the nodes' -r -f -a "(__fish_complete_directories)"
complete -c raftlog -n "__fish_raftlog_using_subcommand get" -l color -d 'When to use colour (auto also obeys NO_COLOR and CLICOLOR_FORCE)' -r -f -a "auto\t'On a terminal'
always\t'Always'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand get" -l escaped -d 'The key or prefix is written as ls prints it, with escapes such as \\n and \\x00'
complete -c raftlog -n "__fish_raftlog_using_subcommand get" -l live -d 'Work on a live copy while the server runs'
complete -c raftlog -n "__fish_raftlog_using_subcommand get" -l json -d 'Short for --output json, or for jsonl if entries or records are listed'
complete -c raftlog -n "__fish_raftlog_using_subcommand get" -s q -l quiet -d 'Print only errors, requested data and plans'
complete -c raftlog -n "__fish_raftlog_using_subcommand get" -s v -l verbose -d 'Also print details, how the format was recognised, and how long the command took'
complete -c raftlog -n "__fish_raftlog_using_subcommand get" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c raftlog -n "__fish_raftlog_using_subcommand verify" -l group -d 'Only the group with this name' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand verify" -l level -d 'How thoroughly to check [default: full]' -r -f -a "quick\t''
full\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand verify" -l base -d 'A backup or a saved snapshot with missing entries or an earlier state; may be repeated' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand verify" -l pause -d 'If the files change too fast, pause the server for at most this long in total: 200ms' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand verify" -l lock-timeout -d 'Wait this long for a store that is in use: 500ms, 5s, 2m' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand verify" -l output -d 'Output format' -r -f -a "text\t'Human-readable text'
json\t'One JSON document'
prometheus\t'Metrics in Prometheus\'s text format'"
complete -c raftlog -n "__fish_raftlog_using_subcommand verify" -l progress -d 'How to show progress, on standard error' -r -f -a "auto\t'Bars on a terminal, a line every 10 s elsewhere'
plain\t'A line every 10 s'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand verify" -l redb-layout -d 'Layout file that describes where a redb log stores its terms and vote; `inspect --layout` prints one' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand verify" -l redb-schema -d 'Override the detected redb schema; `raftlog formats` lists the schemas' -r -f -a "raft-boltdb\t''
mocra\t''
zlayer\t''
rivven\t''
tatara\t''
nodedb\t''
sorock\t''
sorock-0.13\t''
hirnd\t''
aspen\t''
blixard\t''
arrow\t''
raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb-any\t''
raftpb\t''
eraftpb\t''
sorock-any\t''
blixard-any\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand verify" -l redb-logs-table -d 'Table that contains the entries' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand verify" -l redb-conf-table -d 'Table that contains the vote and term; {} stands for the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand verify" -l redb-codec -d 'Encoding of the entries' -r -f -a "raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb\t''
raftpb\t''
eraftpb\t''
sorock\t''
blixard\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand verify" -l redb-group-pattern -d 'Name pattern for per-group entry tables, such as log-{}; {} stands for the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand verify" -l redb-file-pattern -d 'Name pattern for per-group files in a directory, such as group-{}.redb; {} is the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand verify" -l reading -d 'How to read a raft-fastlog file: `meant` omits deleted entries; `loader` includes those that the server restores at startup' -r -f -a "meant\t''
loader\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand verify" -l wal-dir -d 'The value of etcd\'s own --wal-dir flag; repeat it for each node, in the order of the nodes' -r -f -a "(__fish_complete_directories)"
complete -c raftlog -n "__fish_raftlog_using_subcommand verify" -l color -d 'When to use colour (auto also obeys NO_COLOR and CLICOLOR_FORCE)' -r -f -a "auto\t'On a terminal'
always\t'Always'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand verify" -l unnamed -d 'Only the unnamed group, in a store that also has named groups'
complete -c raftlog -n "__fish_raftlog_using_subcommand verify" -l strict -d 'Exit with 1 instead of 3 on warnings'
complete -c raftlog -n "__fish_raftlog_using_subcommand verify" -l before-start -d 'For a check before a server starts: exit with 0 on warnings, and for an empty directory'
complete -c raftlog -n "__fish_raftlog_using_subcommand verify" -l sole-voter -d 'State that the node is a single-node cluster, if its files do not show that'
complete -c raftlog -n "__fish_raftlog_using_subcommand verify" -l live -d 'Work on a live copy while the server runs'
complete -c raftlog -n "__fish_raftlog_using_subcommand verify" -l alone -d 'Read the log alone, without the snapshots and other files next to it'
complete -c raftlog -n "__fish_raftlog_using_subcommand verify" -l json -d 'Short for --output json, or for jsonl if entries or records are listed'
complete -c raftlog -n "__fish_raftlog_using_subcommand verify" -s q -l quiet -d 'Print only errors, requested data and plans'
complete -c raftlog -n "__fish_raftlog_using_subcommand verify" -s v -l verbose -d 'Also print details, how the format was recognised, and how long the command took'
complete -c raftlog -n "__fish_raftlog_using_subcommand verify" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c raftlog -n "__fish_raftlog_using_subcommand check" -l group -d 'Only the group with this name' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand check" -l level -d 'How thoroughly to check [default: full]' -r -f -a "quick\t''
full\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand check" -l base -d 'A backup or a saved snapshot with missing entries or an earlier state; may be repeated' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand check" -l pause -d 'If the files change too fast, pause the server for at most this long in total: 200ms' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand check" -l lock-timeout -d 'Wait this long for a store that is in use: 500ms, 5s, 2m' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand check" -l output -d 'Output format' -r -f -a "text\t'Human-readable text'
json\t'One JSON document'
prometheus\t'Metrics in Prometheus\'s text format'"
complete -c raftlog -n "__fish_raftlog_using_subcommand check" -l progress -d 'How to show progress, on standard error' -r -f -a "auto\t'Bars on a terminal, a line every 10 s elsewhere'
plain\t'A line every 10 s'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand check" -l redb-layout -d 'Layout file that describes where a redb log stores its terms and vote; `inspect --layout` prints one' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand check" -l redb-schema -d 'Override the detected redb schema; `raftlog formats` lists the schemas' -r -f -a "raft-boltdb\t''
mocra\t''
zlayer\t''
rivven\t''
tatara\t''
nodedb\t''
sorock\t''
sorock-0.13\t''
hirnd\t''
aspen\t''
blixard\t''
arrow\t''
raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb-any\t''
raftpb\t''
eraftpb\t''
sorock-any\t''
blixard-any\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand check" -l redb-logs-table -d 'Table that contains the entries' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand check" -l redb-conf-table -d 'Table that contains the vote and term; {} stands for the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand check" -l redb-codec -d 'Encoding of the entries' -r -f -a "raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb\t''
raftpb\t''
eraftpb\t''
sorock\t''
blixard\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand check" -l redb-group-pattern -d 'Name pattern for per-group entry tables, such as log-{}; {} stands for the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand check" -l redb-file-pattern -d 'Name pattern for per-group files in a directory, such as group-{}.redb; {} is the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand check" -l reading -d 'How to read a raft-fastlog file: `meant` omits deleted entries; `loader` includes those that the server restores at startup' -r -f -a "meant\t''
loader\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand check" -l wal-dir -d 'The value of etcd\'s own --wal-dir flag; repeat it for each node, in the order of the nodes' -r -f -a "(__fish_complete_directories)"
complete -c raftlog -n "__fish_raftlog_using_subcommand check" -l color -d 'When to use colour (auto also obeys NO_COLOR and CLICOLOR_FORCE)' -r -f -a "auto\t'On a terminal'
always\t'Always'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand check" -l unnamed -d 'Only the unnamed group, in a store that also has named groups'
complete -c raftlog -n "__fish_raftlog_using_subcommand check" -l strict -d 'Exit with 1 instead of 3 on warnings'
complete -c raftlog -n "__fish_raftlog_using_subcommand check" -l before-start -d 'For a check before a server starts: exit with 0 on warnings, and for an empty directory'
complete -c raftlog -n "__fish_raftlog_using_subcommand check" -l sole-voter -d 'State that the node is a single-node cluster, if its files do not show that'
complete -c raftlog -n "__fish_raftlog_using_subcommand check" -l live -d 'Work on a live copy while the server runs'
complete -c raftlog -n "__fish_raftlog_using_subcommand check" -l alone -d 'Read the log alone, without the snapshots and other files next to it'
complete -c raftlog -n "__fish_raftlog_using_subcommand check" -l json -d 'Short for --output json, or for jsonl if entries or records are listed'
complete -c raftlog -n "__fish_raftlog_using_subcommand check" -s q -l quiet -d 'Print only errors, requested data and plans'
complete -c raftlog -n "__fish_raftlog_using_subcommand check" -s v -l verbose -d 'Also print details, how the format was recognised, and how long the command took'
complete -c raftlog -n "__fish_raftlog_using_subcommand check" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c raftlog -n "__fish_raftlog_using_subcommand migrate" -l group-of -d 'Copy each store PATH into DST as the group NAME' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand migrate" -l from -d 'Format of SRC, if it is detected wrongly or is too damaged to be recognised' -r -f -a "redb\t''
fastlog\t''
boltdb\t''
raft-fastlog\t''
raft-wal\t''
etcd-wal\t''
raft-engine\t''
rocksdb\t''
dgraph\t''
d-engine\t''
pebble\t''
badger\t''
lmdb\t''
dqlite\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand migrate" -l to -d 'Format of DST [default for an application\'s redb log: fastlog]' -r -f -a "redb\t''
fastlog\t''
boltdb\t''
raft-fastlog\t''
raft-wal\t''
raft-engine\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand migrate" -l group -d 'Only the group with this name' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand migrate" -l accept -d 'Copy the log even if it has findings with these codes' -r -f -a "R102\t''
R105\t''
R106\t''
R107\t''
R108\t''
R109\t''
R113\t''
R118\t''
R135\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand migrate" -l durability -d 'Default durability of a fastlog target: -1 (low), 0 (mid), 1 (high)' -r -f -a "-1\t''
0\t''
1\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand migrate" -l pause -d 'If the files change too fast, pause the server for at most this long in total: 200ms' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand migrate" -l lock-timeout -d 'Wait this long for a store that is in use: 500ms, 5s, 2m' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand migrate" -l output -d 'Output format' -r -f -a "text\t'Human-readable text'
json\t'One JSON document'"
complete -c raftlog -n "__fish_raftlog_using_subcommand migrate" -l progress -d 'How to show progress, on standard error' -r -f -a "auto\t'Bars on a terminal, a line every 10 s elsewhere'
plain\t'A line every 10 s'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand migrate" -l allow-loss -d 'Allow these losses: entries, vote, or all [default without a value: all]' -r -f -a "entries\t''
vote\t''
identity\t''
other-files\t''
contents\t''
all\t''
appended-at\t''
extensions\t''
unknown-fields\t''
commit-index\t''
vote-candidate\t''
stable-keys\t''
snapshot-marker\t''
entry-kind\t''
term\t''
hole\t''
groups\t''
superseded-records\t''
payloads\t''
other-tables\t''
state-machine\t''
stale-state-machine\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand migrate" -l other-tables-to -d 'Write all data of a redb source except the log into the new redb file FILE' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand migrate" -l to-redb-schema -d 'Schema of a redb target [default: the schema of the source, else raft-boltdb]' -r -f -a "raft-boltdb\t''
mocra\t''
zlayer\t''
rivven\t''
tatara\t''
nodedb\t''
sorock\t''
sorock-0.13\t''
hirnd\t''
aspen\t''
blixard\t''
arrow\t''
raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb-any\t''
raftpb\t''
eraftpb\t''
sorock-any\t''
blixard-any\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand migrate" -l redb-format -d 'File format of a redb target: 2 for applications that use redb 2, 3 for newer versions [default: the format of the source, else 3]' -r -f -a "2\t''
3\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand migrate" -l redb-layout -d 'Layout file that describes where a redb log stores its terms and vote; `inspect --layout` prints one' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand migrate" -l redb-schema -d 'Override the detected redb schema; `raftlog formats` lists the schemas' -r -f -a "raft-boltdb\t''
mocra\t''
zlayer\t''
rivven\t''
tatara\t''
nodedb\t''
sorock\t''
sorock-0.13\t''
hirnd\t''
aspen\t''
blixard\t''
arrow\t''
raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb-any\t''
raftpb\t''
eraftpb\t''
sorock-any\t''
blixard-any\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand migrate" -l redb-logs-table -d 'Table that contains the entries' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand migrate" -l redb-conf-table -d 'Table that contains the vote and term; {} stands for the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand migrate" -l redb-codec -d 'Encoding of the entries' -r -f -a "raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb\t''
raftpb\t''
eraftpb\t''
sorock\t''
blixard\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand migrate" -l redb-group-pattern -d 'Name pattern for per-group entry tables, such as log-{}; {} stands for the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand migrate" -l redb-file-pattern -d 'Name pattern for per-group files in a directory, such as group-{}.redb; {} is the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand migrate" -l other-tables-from -d 'The redb file of the state machine, whose data is also written into the target [default: the file that the FastLog records]' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand migrate" -l redb-key -d 'The role of an application\'s key, for a rollback; may be repeated' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand migrate" -l time-form -d 'Encoding of append times in a boltdb target: old for Dkron and Consul, new for Vault and OpenBao [default: as in the source]' -r -f -a "old\t''
new\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand migrate" -l reading -d 'How to read a raft-fastlog file: `meant` omits deleted entries; `loader` includes those that the server restores at startup' -r -f -a "meant\t''
loader\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand migrate" -l wal-dir -d 'The value of etcd\'s own --wal-dir flag; repeat it for each node, in the order of the nodes' -r -f -a "(__fish_complete_directories)"
complete -c raftlog -n "__fish_raftlog_using_subcommand migrate" -l color -d 'When to use colour (auto also obeys NO_COLOR and CLICOLOR_FORCE)' -r -f -a "auto\t'On a terminal'
always\t'Always'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand migrate" -l in-place -d 'Change the stopped node; `revert` undoes this'
complete -c raftlog -n "__fish_raftlog_using_subcommand migrate" -l strict -d 'With --in-place, change nothing and exit with 1 if the log has a warning'
complete -c raftlog -n "__fish_raftlog_using_subcommand migrate" -l unnamed -d 'Only the unnamed group, in a store that also has named groups'
complete -c raftlog -n "__fish_raftlog_using_subcommand migrate" -l dry-run -d 'Check everything, and only print the plan'
complete -c raftlog -n "__fish_raftlog_using_subcommand migrate" -l yes -d 'Replace an interrupted run\'s output'
complete -c raftlog -n "__fish_raftlog_using_subcommand migrate" -l alone -d 'Read the log alone, without the snapshots and other files next to it'
complete -c raftlog -n "__fish_raftlog_using_subcommand migrate" -l json -d 'Short for --output json, or for jsonl if entries or records are listed'
complete -c raftlog -n "__fish_raftlog_using_subcommand migrate" -s q -l quiet -d 'Print only errors, requested data and plans'
complete -c raftlog -n "__fish_raftlog_using_subcommand migrate" -s v -l verbose -d 'Also print details, how the format was recognised, and how long the command took'
complete -c raftlog -n "__fish_raftlog_using_subcommand migrate" -l live -d 'Work on a live copy while the server runs'
complete -c raftlog -n "__fish_raftlog_using_subcommand migrate" -l own-records -d 'Copy every row of a redb log, for an application that opens it with RecordStore'
complete -c raftlog -n "__fish_raftlog_using_subcommand migrate" -l rollback-by-export -d 'Declare that the application rolls back with `export_to`, which settles the questions about `raftlog rollback`'
complete -c raftlog -n "__fish_raftlog_using_subcommand migrate" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c raftlog -n "__fish_raftlog_using_subcommand convert" -l group-of -d 'Copy each store PATH into DST as the group NAME' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand convert" -l from -d 'Format of SRC, if it is detected wrongly or is too damaged to be recognised' -r -f -a "redb\t''
fastlog\t''
boltdb\t''
raft-fastlog\t''
raft-wal\t''
etcd-wal\t''
raft-engine\t''
rocksdb\t''
dgraph\t''
d-engine\t''
pebble\t''
badger\t''
lmdb\t''
dqlite\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand convert" -l to -d 'Format of DST [default for an application\'s redb log: fastlog]' -r -f -a "redb\t''
fastlog\t''
boltdb\t''
raft-fastlog\t''
raft-wal\t''
raft-engine\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand convert" -l group -d 'Only the group with this name' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand convert" -l accept -d 'Copy the log even if it has findings with these codes' -r -f -a "R102\t''
R105\t''
R106\t''
R107\t''
R108\t''
R109\t''
R113\t''
R118\t''
R135\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand convert" -l durability -d 'Default durability of a fastlog target: -1 (low), 0 (mid), 1 (high)' -r -f -a "-1\t''
0\t''
1\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand convert" -l pause -d 'If the files change too fast, pause the server for at most this long in total: 200ms' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand convert" -l lock-timeout -d 'Wait this long for a store that is in use: 500ms, 5s, 2m' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand convert" -l output -d 'Output format' -r -f -a "text\t'Human-readable text'
json\t'One JSON document'"
complete -c raftlog -n "__fish_raftlog_using_subcommand convert" -l progress -d 'How to show progress, on standard error' -r -f -a "auto\t'Bars on a terminal, a line every 10 s elsewhere'
plain\t'A line every 10 s'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand convert" -l allow-loss -d 'Allow these losses: entries, vote, or all [default without a value: all]' -r -f -a "entries\t''
vote\t''
identity\t''
other-files\t''
contents\t''
all\t''
appended-at\t''
extensions\t''
unknown-fields\t''
commit-index\t''
vote-candidate\t''
stable-keys\t''
snapshot-marker\t''
entry-kind\t''
term\t''
hole\t''
groups\t''
superseded-records\t''
payloads\t''
other-tables\t''
state-machine\t''
stale-state-machine\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand convert" -l other-tables-to -d 'Write all data of a redb source except the log into the new redb file FILE' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand convert" -l to-redb-schema -d 'Schema of a redb target [default: the schema of the source, else raft-boltdb]' -r -f -a "raft-boltdb\t''
mocra\t''
zlayer\t''
rivven\t''
tatara\t''
nodedb\t''
sorock\t''
sorock-0.13\t''
hirnd\t''
aspen\t''
blixard\t''
arrow\t''
raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb-any\t''
raftpb\t''
eraftpb\t''
sorock-any\t''
blixard-any\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand convert" -l redb-format -d 'File format of a redb target: 2 for applications that use redb 2, 3 for newer versions [default: the format of the source, else 3]' -r -f -a "2\t''
3\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand convert" -l redb-layout -d 'Layout file that describes where a redb log stores its terms and vote; `inspect --layout` prints one' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand convert" -l redb-schema -d 'Override the detected redb schema; `raftlog formats` lists the schemas' -r -f -a "raft-boltdb\t''
mocra\t''
zlayer\t''
rivven\t''
tatara\t''
nodedb\t''
sorock\t''
sorock-0.13\t''
hirnd\t''
aspen\t''
blixard\t''
arrow\t''
raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb-any\t''
raftpb\t''
eraftpb\t''
sorock-any\t''
blixard-any\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand convert" -l redb-logs-table -d 'Table that contains the entries' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand convert" -l redb-conf-table -d 'Table that contains the vote and term; {} stands for the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand convert" -l redb-codec -d 'Encoding of the entries' -r -f -a "raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb\t''
raftpb\t''
eraftpb\t''
sorock\t''
blixard\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand convert" -l redb-group-pattern -d 'Name pattern for per-group entry tables, such as log-{}; {} stands for the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand convert" -l redb-file-pattern -d 'Name pattern for per-group files in a directory, such as group-{}.redb; {} is the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand convert" -l other-tables-from -d 'The redb file of the state machine, whose data is also written into the target [default: the file that the FastLog records]' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand convert" -l redb-key -d 'The role of an application\'s key, for a rollback; may be repeated' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand convert" -l time-form -d 'Encoding of append times in a boltdb target: old for Dkron and Consul, new for Vault and OpenBao [default: as in the source]' -r -f -a "old\t''
new\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand convert" -l reading -d 'How to read a raft-fastlog file: `meant` omits deleted entries; `loader` includes those that the server restores at startup' -r -f -a "meant\t''
loader\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand convert" -l wal-dir -d 'The value of etcd\'s own --wal-dir flag; repeat it for each node, in the order of the nodes' -r -f -a "(__fish_complete_directories)"
complete -c raftlog -n "__fish_raftlog_using_subcommand convert" -l color -d 'When to use colour (auto also obeys NO_COLOR and CLICOLOR_FORCE)' -r -f -a "auto\t'On a terminal'
always\t'Always'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand convert" -l in-place -d 'Change the stopped node; `revert` undoes this'
complete -c raftlog -n "__fish_raftlog_using_subcommand convert" -l strict -d 'With --in-place, change nothing and exit with 1 if the log has a warning'
complete -c raftlog -n "__fish_raftlog_using_subcommand convert" -l unnamed -d 'Only the unnamed group, in a store that also has named groups'
complete -c raftlog -n "__fish_raftlog_using_subcommand convert" -l dry-run -d 'Check everything, and only print the plan'
complete -c raftlog -n "__fish_raftlog_using_subcommand convert" -l yes -d 'Replace an interrupted run\'s output'
complete -c raftlog -n "__fish_raftlog_using_subcommand convert" -l alone -d 'Read the log alone, without the snapshots and other files next to it'
complete -c raftlog -n "__fish_raftlog_using_subcommand convert" -l json -d 'Short for --output json, or for jsonl if entries or records are listed'
complete -c raftlog -n "__fish_raftlog_using_subcommand convert" -s q -l quiet -d 'Print only errors, requested data and plans'
complete -c raftlog -n "__fish_raftlog_using_subcommand convert" -s v -l verbose -d 'Also print details, how the format was recognised, and how long the command took'
complete -c raftlog -n "__fish_raftlog_using_subcommand convert" -l live -d 'Work on a live copy while the server runs'
complete -c raftlog -n "__fish_raftlog_using_subcommand convert" -l own-records -d 'Copy every row of a redb log, for an application that opens it with RecordStore'
complete -c raftlog -n "__fish_raftlog_using_subcommand convert" -l rollback-by-export -d 'Declare that the application rolls back with `export_to`, which settles the questions about `raftlog rollback`'
complete -c raftlog -n "__fish_raftlog_using_subcommand convert" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c raftlog -n "__fish_raftlog_using_subcommand rollback" -l accept -d 'Copy the log even if it has findings with these codes' -r -f -a "R102\t''
R105\t''
R106\t''
R107\t''
R108\t''
R109\t''
R113\t''
R118\t''
R135\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand rollback" -l pause -d 'If the files change too fast, pause the server for at most this long in total: 200ms' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand rollback" -l lock-timeout -d 'Wait this long for a store that is in use: 500ms, 5s, 2m' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand rollback" -l output -d 'Output format' -r -f -a "text\t'Human-readable text'
json\t'One JSON document'"
complete -c raftlog -n "__fish_raftlog_using_subcommand rollback" -l progress -d 'How to show progress, on standard error' -r -f -a "auto\t'Bars on a terminal, a line every 10 s elsewhere'
plain\t'A line every 10 s'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand rollback" -l allow-loss -d 'Allow these losses: entries, vote, or all [default without a value: all]' -r -f -a "entries\t''
vote\t''
identity\t''
other-files\t''
contents\t''
all\t''
appended-at\t''
extensions\t''
unknown-fields\t''
commit-index\t''
vote-candidate\t''
stable-keys\t''
snapshot-marker\t''
entry-kind\t''
term\t''
hole\t''
groups\t''
superseded-records\t''
payloads\t''
other-tables\t''
state-machine\t''
stale-state-machine\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand rollback" -l other-tables-from -d 'The redb file of the state machine, whose data is also written into the target [default: the file that the FastLog records]' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand rollback" -l to-redb-schema -d 'Schema of a redb target [default: the schema of the source, else raft-boltdb]' -r -f -a "raft-boltdb\t''
mocra\t''
zlayer\t''
rivven\t''
tatara\t''
nodedb\t''
sorock\t''
sorock-0.13\t''
hirnd\t''
aspen\t''
blixard\t''
arrow\t''
raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb-any\t''
raftpb\t''
eraftpb\t''
sorock-any\t''
blixard-any\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand rollback" -l redb-format -d 'File format of a redb target: 2 for applications that use redb 2, 3 for newer versions [default: the format of the source, else 3]' -r -f -a "2\t''
3\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand rollback" -l redb-key -d 'The role of an application\'s key, for a rollback; may be repeated' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand rollback" -l redb-layout -d 'Layout file that describes where a redb log stores its terms and vote; `inspect --layout` prints one' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand rollback" -l redb-schema -d 'Override the detected redb schema; `raftlog formats` lists the schemas' -r -f -a "raft-boltdb\t''
mocra\t''
zlayer\t''
rivven\t''
tatara\t''
nodedb\t''
sorock\t''
sorock-0.13\t''
hirnd\t''
aspen\t''
blixard\t''
arrow\t''
raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb-any\t''
raftpb\t''
eraftpb\t''
sorock-any\t''
blixard-any\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand rollback" -l redb-logs-table -d 'Table that contains the entries' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand rollback" -l redb-conf-table -d 'Table that contains the vote and term; {} stands for the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand rollback" -l redb-codec -d 'Encoding of the entries' -r -f -a "raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb\t''
raftpb\t''
eraftpb\t''
sorock\t''
blixard\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand rollback" -l redb-group-pattern -d 'Name pattern for per-group entry tables, such as log-{}; {} stands for the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand rollback" -l redb-file-pattern -d 'Name pattern for per-group files in a directory, such as group-{}.redb; {} is the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand rollback" -l wal-dir -d 'The value of etcd\'s own --wal-dir flag; repeat it for each node, in the order of the nodes' -r -f -a "(__fish_complete_directories)"
complete -c raftlog -n "__fish_raftlog_using_subcommand rollback" -l color -d 'When to use colour (auto also obeys NO_COLOR and CLICOLOR_FORCE)' -r -f -a "auto\t'On a terminal'
always\t'Always'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand rollback" -l dry-run -d 'Check everything, and only print the plan'
complete -c raftlog -n "__fish_raftlog_using_subcommand rollback" -l json -d 'Short for --output json, or for jsonl if entries or records are listed'
complete -c raftlog -n "__fish_raftlog_using_subcommand rollback" -s q -l quiet -d 'Print only errors, requested data and plans'
complete -c raftlog -n "__fish_raftlog_using_subcommand rollback" -s v -l verbose -d 'Also print details, how the format was recognised, and how long the command took'
complete -c raftlog -n "__fish_raftlog_using_subcommand rollback" -l live -d 'Work on a live copy while the server runs'
complete -c raftlog -n "__fish_raftlog_using_subcommand rollback" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c raftlog -n "__fish_raftlog_using_subcommand compact" -l out -d 'Where to write the result; it must not exist yet' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand compact" -l accept -d 'Copy the log even if it has findings with these codes' -r -f -a "R102\t''
R105\t''
R106\t''
R107\t''
R108\t''
R109\t''
R113\t''
R118\t''
R135\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand compact" -l pause -d 'If the files change too fast, pause the server for at most this long in total: 200ms' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand compact" -l lock-timeout -d 'Wait this long for a store that is in use: 500ms, 5s, 2m' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand compact" -l output -d 'Output format' -r -f -a "text\t'Human-readable text'
json\t'One JSON document'"
complete -c raftlog -n "__fish_raftlog_using_subcommand compact" -l progress -d 'How to show progress, on standard error' -r -f -a "auto\t'Bars on a terminal, a line every 10 s elsewhere'
plain\t'A line every 10 s'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand compact" -l allow-loss -d 'Allow these losses: entries, vote, or all [default without a value: all]' -r -f -a "entries\t''
vote\t''
identity\t''
other-files\t''
contents\t''
all\t''
appended-at\t''
extensions\t''
unknown-fields\t''
commit-index\t''
vote-candidate\t''
stable-keys\t''
snapshot-marker\t''
entry-kind\t''
term\t''
hole\t''
groups\t''
superseded-records\t''
payloads\t''
other-tables\t''
state-machine\t''
stale-state-machine\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand compact" -l redb-layout -d 'Layout file that describes where a redb log stores its terms and vote; `inspect --layout` prints one' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand compact" -l redb-schema -d 'Override the detected redb schema; `raftlog formats` lists the schemas' -r -f -a "raft-boltdb\t''
mocra\t''
zlayer\t''
rivven\t''
tatara\t''
nodedb\t''
sorock\t''
sorock-0.13\t''
hirnd\t''
aspen\t''
blixard\t''
arrow\t''
raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb-any\t''
raftpb\t''
eraftpb\t''
sorock-any\t''
blixard-any\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand compact" -l redb-logs-table -d 'Table that contains the entries' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand compact" -l redb-conf-table -d 'Table that contains the vote and term; {} stands for the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand compact" -l redb-codec -d 'Encoding of the entries' -r -f -a "raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb\t''
raftpb\t''
eraftpb\t''
sorock\t''
blixard\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand compact" -l redb-group-pattern -d 'Name pattern for per-group entry tables, such as log-{}; {} stands for the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand compact" -l redb-file-pattern -d 'Name pattern for per-group files in a directory, such as group-{}.redb; {} is the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand compact" -l wal-dir -d 'The value of etcd\'s own --wal-dir flag; repeat it for each node, in the order of the nodes' -r -f -a "(__fish_complete_directories)"
complete -c raftlog -n "__fish_raftlog_using_subcommand compact" -l color -d 'When to use colour (auto also obeys NO_COLOR and CLICOLOR_FORCE)' -r -f -a "auto\t'On a terminal'
always\t'Always'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand compact" -l in-place -d 'Change the stopped node; `revert` undoes this'
complete -c raftlog -n "__fish_raftlog_using_subcommand compact" -l dry-run -d 'Check everything, and only print the plan'
complete -c raftlog -n "__fish_raftlog_using_subcommand compact" -l yes -d 'Replace an interrupted run\'s output'
complete -c raftlog -n "__fish_raftlog_using_subcommand compact" -l json -d 'Short for --output json, or for jsonl if entries or records are listed'
complete -c raftlog -n "__fish_raftlog_using_subcommand compact" -s q -l quiet -d 'Print only errors, requested data and plans'
complete -c raftlog -n "__fish_raftlog_using_subcommand compact" -s v -l verbose -d 'Also print details, how the format was recognised, and how long the command took'
complete -c raftlog -n "__fish_raftlog_using_subcommand compact" -l live -d 'Work on a live copy while the server runs'
complete -c raftlog -n "__fish_raftlog_using_subcommand compact" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c raftlog -n "__fish_raftlog_using_subcommand backup" -l data-dir -d 'The same as PATH' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand backup" -s o -l out -d 'The same as DEST' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand backup" -l compression -d 'Compression, from 0 (fast) to 9 (small)' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand backup" -l exclude -d 'Leave out matching paths, such as alloc or \'*.log\'; may be repeated' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand backup" -l copy-to -d 'For a short downtime, only copy the node into the new directory DIR, and compare the copy' -r -f -a "(__fish_complete_directories)"
complete -c raftlog -n "__fish_raftlog_using_subcommand backup" -l precopy-for -d 'For the scripts: while the server runs, only copy the large files for a later --copy-to DIR' -r -f -a "(__fish_complete_directories)"
complete -c raftlog -n "__fish_raftlog_using_subcommand backup" -l from-copy -d 'Pack the copy that --copy-to has made of PATH; the server may be running again' -r -f -a "(__fish_complete_directories)"
complete -c raftlog -n "__fish_raftlog_using_subcommand backup" -l pause -d 'If the files change too fast, pause the server for at most this long in total: 200ms' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand backup" -l lock-timeout -d 'Wait this long for a store that is in use: 500ms, 5s, 2m' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand backup" -l output -d 'Output format' -r -f -a "text\t'Human-readable text'
json\t'One JSON document'"
complete -c raftlog -n "__fish_raftlog_using_subcommand backup" -l progress -d 'How to show progress, on standard error' -r -f -a "auto\t'Bars on a terminal, a line every 10 s elsewhere'
plain\t'A line every 10 s'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand backup" -l redb-layout -d 'Layout file that describes where a redb log stores its terms and vote; `inspect --layout` prints one' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand backup" -l redb-schema -d 'Override the detected redb schema; `raftlog formats` lists the schemas' -r -f -a "raft-boltdb\t''
mocra\t''
zlayer\t''
rivven\t''
tatara\t''
nodedb\t''
sorock\t''
sorock-0.13\t''
hirnd\t''
aspen\t''
blixard\t''
arrow\t''
raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb-any\t''
raftpb\t''
eraftpb\t''
sorock-any\t''
blixard-any\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand backup" -l redb-logs-table -d 'Table that contains the entries' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand backup" -l redb-conf-table -d 'Table that contains the vote and term; {} stands for the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand backup" -l redb-codec -d 'Encoding of the entries' -r -f -a "raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb\t''
raftpb\t''
eraftpb\t''
sorock\t''
blixard\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand backup" -l redb-group-pattern -d 'Name pattern for per-group entry tables, such as log-{}; {} stands for the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand backup" -l redb-file-pattern -d 'Name pattern for per-group files in a directory, such as group-{}.redb; {} is the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand backup" -l wal-dir -d 'The value of etcd\'s own --wal-dir flag; repeat it for each node, in the order of the nodes' -r -f -a "(__fish_complete_directories)"
complete -c raftlog -n "__fish_raftlog_using_subcommand backup" -l color -d 'When to use colour (auto also obeys NO_COLOR and CLICOLOR_FORCE)' -r -f -a "auto\t'On a terminal'
always\t'Always'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand backup" -l alone -d 'Read the log alone, without the snapshots and other files next to it'
complete -c raftlog -n "__fish_raftlog_using_subcommand backup" -l files-only -d 'Back up a stopped directory even if raftlog cannot read its log'
complete -c raftlog -n "__fish_raftlog_using_subcommand backup" -l live -d 'Work on a live copy while the server runs'
complete -c raftlog -n "__fish_raftlog_using_subcommand backup" -l dry-run -d 'Check everything, and only print the plan'
complete -c raftlog -n "__fish_raftlog_using_subcommand backup" -l yes -d 'Replace an interrupted run\'s output'
complete -c raftlog -n "__fish_raftlog_using_subcommand backup" -l json -d 'Short for --output json, or for jsonl if entries or records are listed'
complete -c raftlog -n "__fish_raftlog_using_subcommand backup" -s q -l quiet -d 'Print only errors, requested data and plans'
complete -c raftlog -n "__fish_raftlog_using_subcommand backup" -s v -l verbose -d 'Also print details, how the format was recognised, and how long the command took'
complete -c raftlog -n "__fish_raftlog_using_subcommand backup" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c raftlog -n "__fish_raftlog_using_subcommand restore" -l allow-loss -d 'Allow these losses: entries, vote, or all [default without a value: all]' -r -f -a "entries\t''
vote\t''
identity\t''
other-files\t''
contents\t''
all\t''
appended-at\t''
extensions\t''
unknown-fields\t''
commit-index\t''
vote-candidate\t''
stable-keys\t''
snapshot-marker\t''
entry-kind\t''
term\t''
hole\t''
groups\t''
superseded-records\t''
payloads\t''
other-tables\t''
state-machine\t''
stale-state-machine\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand restore" -l lock-timeout -d 'Wait this long for a store that is in use: 500ms, 5s, 2m' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand restore" -l output -d 'Output format' -r -f -a "text\t'Human-readable text'
json\t'One JSON document'"
complete -c raftlog -n "__fish_raftlog_using_subcommand restore" -l progress -d 'How to show progress, on standard error' -r -f -a "auto\t'Bars on a terminal, a line every 10 s elsewhere'
plain\t'A line every 10 s'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand restore" -l redb-layout -d 'Layout file that describes where a redb log stores its terms and vote; `inspect --layout` prints one' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand restore" -l redb-schema -d 'Override the detected redb schema; `raftlog formats` lists the schemas' -r -f -a "raft-boltdb\t''
mocra\t''
zlayer\t''
rivven\t''
tatara\t''
nodedb\t''
sorock\t''
sorock-0.13\t''
hirnd\t''
aspen\t''
blixard\t''
arrow\t''
raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb-any\t''
raftpb\t''
eraftpb\t''
sorock-any\t''
blixard-any\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand restore" -l redb-logs-table -d 'Table that contains the entries' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand restore" -l redb-conf-table -d 'Table that contains the vote and term; {} stands for the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand restore" -l redb-codec -d 'Encoding of the entries' -r -f -a "raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb\t''
raftpb\t''
eraftpb\t''
sorock\t''
blixard\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand restore" -l redb-group-pattern -d 'Name pattern for per-group entry tables, such as log-{}; {} stands for the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand restore" -l redb-file-pattern -d 'Name pattern for per-group files in a directory, such as group-{}.redb; {} is the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand restore" -l wal-dir -d 'The value of etcd\'s own --wal-dir flag; repeat it for each node, in the order of the nodes' -r -f -a "(__fish_complete_directories)"
complete -c raftlog -n "__fish_raftlog_using_subcommand restore" -l color -d 'When to use colour (auto also obeys NO_COLOR and CLICOLOR_FORCE)' -r -f -a "auto\t'On a terminal'
always\t'Always'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand restore" -l in-place -d 'Change the stopped node; `revert` undoes this'
complete -c raftlog -n "__fish_raftlog_using_subcommand restore" -l exact -d 'Restore every byte, also the grant with which an old leader of openraft can resume'
complete -c raftlog -n "__fish_raftlog_using_subcommand restore" -l dry-run -d 'Check everything, and only print the plan'
complete -c raftlog -n "__fish_raftlog_using_subcommand restore" -l yes -d 'Replace an interrupted run\'s output'
complete -c raftlog -n "__fish_raftlog_using_subcommand restore" -l json -d 'Short for --output json, or for jsonl if entries or records are listed'
complete -c raftlog -n "__fish_raftlog_using_subcommand restore" -s q -l quiet -d 'Print only errors, requested data and plans'
complete -c raftlog -n "__fish_raftlog_using_subcommand restore" -s v -l verbose -d 'Also print details, how the format was recognised, and how long the command took'
complete -c raftlog -n "__fish_raftlog_using_subcommand restore" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c raftlog -n "__fish_raftlog_using_subcommand diff" -l group -d 'Only the group with this name' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand diff" -l index -d 'Only these indexes: 100..200, 100-200, 42' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand diff" -l ignore -d 'Ignore these fields: term, kind, payload, extensions, appended-at, snapshot, state, state:KEY' -r -f -a "term\t''
kind\t''
payload\t''
extensions\t''
appended-at\t''
snapshot\t''
state\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand diff" -l pause -d 'If the files change too fast, pause the server for at most this long in total: 200ms' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand diff" -l lock-timeout -d 'Wait this long for a store that is in use: 500ms, 5s, 2m' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand diff" -l output -d 'Output format' -r -f -a "text\t'Human-readable text'
json\t'One JSON document'"
complete -c raftlog -n "__fish_raftlog_using_subcommand diff" -l progress -d 'How to show progress, on standard error' -r -f -a "auto\t'Bars on a terminal, a line every 10 s elsewhere'
plain\t'A line every 10 s'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand diff" -l redb-layout -d 'Layout file that describes where a redb log stores its terms and vote; `inspect --layout` prints one' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand diff" -l redb-schema -d 'Override the detected redb schema; `raftlog formats` lists the schemas' -r -f -a "raft-boltdb\t''
mocra\t''
zlayer\t''
rivven\t''
tatara\t''
nodedb\t''
sorock\t''
sorock-0.13\t''
hirnd\t''
aspen\t''
blixard\t''
arrow\t''
raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb-any\t''
raftpb\t''
eraftpb\t''
sorock-any\t''
blixard-any\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand diff" -l redb-logs-table -d 'Table that contains the entries' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand diff" -l redb-conf-table -d 'Table that contains the vote and term; {} stands for the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand diff" -l redb-codec -d 'Encoding of the entries' -r -f -a "raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb\t''
raftpb\t''
eraftpb\t''
sorock\t''
blixard\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand diff" -l redb-group-pattern -d 'Name pattern for per-group entry tables, such as log-{}; {} stands for the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand diff" -l redb-file-pattern -d 'Name pattern for per-group files in a directory, such as group-{}.redb; {} is the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand diff" -l reading -d 'How to read a raft-fastlog file: `meant` omits deleted entries; `loader` includes those that the server restores at startup' -r -f -a "meant\t''
loader\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand diff" -l wal-dir -d 'The value of etcd\'s own --wal-dir flag; repeat it for each node, in the order of the nodes' -r -f -a "(__fish_complete_directories)"
complete -c raftlog -n "__fish_raftlog_using_subcommand diff" -l color -d 'When to use colour (auto also obeys NO_COLOR and CLICOLOR_FORCE)' -r -f -a "auto\t'On a terminal'
always\t'Always'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand diff" -l unnamed -d 'Only the unnamed group, in a store that also has named groups'
complete -c raftlog -n "__fish_raftlog_using_subcommand diff" -l state -d 'Show the values of a state key that differs, which may be secret'
complete -c raftlog -n "__fish_raftlog_using_subcommand diff" -l live -d 'Work on a live copy while the server runs'
complete -c raftlog -n "__fish_raftlog_using_subcommand diff" -l alone -d 'Read the log alone, without the snapshots and other files next to it'
complete -c raftlog -n "__fish_raftlog_using_subcommand diff" -l json -d 'Short for --output json, or for jsonl if entries or records are listed'
complete -c raftlog -n "__fish_raftlog_using_subcommand diff" -s q -l quiet -d 'Print only errors, requested data and plans'
complete -c raftlog -n "__fish_raftlog_using_subcommand diff" -s v -l verbose -d 'Also print details, how the format was recognised, and how long the command took'
complete -c raftlog -n "__fish_raftlog_using_subcommand diff" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c raftlog -n "__fish_raftlog_using_subcommand simulate" -l engine -d 'The engine; Dkron Pro has raft-fastlog' -r -f -a "fastlog\t''
raft-fastlog\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand simulate" -l durability -d 'Levels: -1 (low), 0 (mid), 1 (high) [default: all]' -r -f -a "-1\t''
0\t''
1\t''
all\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand simulate" -l strategy -d 'Strategies to test, instead of both' -r -f -a "disk-first\t''
mem-first\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand simulate" -l flush -d 'Flush policies to test: immediate, batch or batch:ENTRIES,MS' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand simulate" -l rate -d 'Entries per second, for advice and experiment' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand simulate" -l seed -d 'Seed for the moment of the crash and for the workload of the test, in hexadecimal' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand simulate" -l profile -d 'What the file system may do with unsynced writes [default: strict-posix]' -r -f -a "strict-posix\t''
ext4-ordered\t''
xfs\t''
no-reorder\t''
kill\t''
drop\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand simulate" -l torn -d 'How a crash may mix two versions of a page' -r -f -a "no\t''
sectors\t''
bytes\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand simulate" -l disk -d 'Speed of the simulated disk: nvme, ssd, hdd, WRITE_US,SYNC_US or measured' -r -f -a "nvme\t''
ssd\t''
hdd\t''
measured\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand simulate" -l steps -d 'Number of workload steps' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand simulate" -l points -d 'How many crash points to test in each run, spread evenly: a number, or all [default: all, or 64 if only the table is printed]' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand simulate" -l states -d 'Test N disk states at each crash point' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand simulate" -l cluster -d 'Also cut the power of N nodes with the same log at the same moment (3 if N is left out)' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand simulate" -l without -d 'Skip these workload steps, counted from 0: 3,7-9' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand simulate" -l payload-max -d 'Truncate longer payloads to this many bytes' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand simulate" -l shape -d 'Replay a case without the store that its workload was modelled on; copy SHAPE from the printed case' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand simulate" -l process -d 'Instead of simulating, kill N real processes that write to --dir' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand simulate" -l dir -d 'Measure this directory\'s disk (--disk measured)' -r -f -a "(__fish_complete_directories)"
complete -c raftlog -n "__fish_raftlog_using_subcommand simulate" -l child -d 'Run as a child process of --process, starting at this operation' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand simulate" -l jobs -d 'Commands during which the power is cut: migrate-FORMAT, backup, restore, repair, rewind, archive, or none. Without this flag, all of them are tested' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand simulate" -l report -d 'Run the full test, and also write a new HTML file' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand simulate" -l replay -d 'Run one case again, such as 7f3a:292:0, with the flags printed next to it' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand simulate" -l keep -d 'Write each mode\'s recovered log into a new directory, and print commands that show its loss' -r -f -a "(__fish_complete_directories)"
complete -c raftlog -n "__fish_raftlog_using_subcommand simulate" -l pause -d 'If the files change too fast, pause the server for at most this long in total: 200ms' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand simulate" -l lock-timeout -d 'Wait this long for a store that is in use: 500ms, 5s, 2m' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand simulate" -l output -d 'Output format' -r -f -a "text\t'Human-readable text'
json\t'One JSON document'"
complete -c raftlog -n "__fish_raftlog_using_subcommand simulate" -l progress -d 'How to show progress, on standard error' -r -f -a "auto\t'Bars on a terminal, a line every 10 s elsewhere'
plain\t'A line every 10 s'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand simulate" -l redb-layout -d 'Layout file that describes where a redb log stores its terms and vote; `inspect --layout` prints one' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand simulate" -l redb-schema -d 'Override the detected redb schema; `raftlog formats` lists the schemas' -r -f -a "raft-boltdb\t''
mocra\t''
zlayer\t''
rivven\t''
tatara\t''
nodedb\t''
sorock\t''
sorock-0.13\t''
hirnd\t''
aspen\t''
blixard\t''
arrow\t''
raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb-any\t''
raftpb\t''
eraftpb\t''
sorock-any\t''
blixard-any\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand simulate" -l redb-logs-table -d 'Table that contains the entries' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand simulate" -l redb-conf-table -d 'Table that contains the vote and term; {} stands for the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand simulate" -l redb-codec -d 'Encoding of the entries' -r -f -a "raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb\t''
raftpb\t''
eraftpb\t''
sorock\t''
blixard\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand simulate" -l redb-group-pattern -d 'Name pattern for per-group entry tables, such as log-{}; {} stands for the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand simulate" -l redb-file-pattern -d 'Name pattern for per-group files in a directory, such as group-{}.redb; {} is the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand simulate" -l wal-dir -d 'The value of etcd\'s own --wal-dir flag; repeat it for each node, in the order of the nodes' -r -f -a "(__fish_complete_directories)"
complete -c raftlog -n "__fish_raftlog_using_subcommand simulate" -l color -d 'When to use colour (auto also obeys NO_COLOR and CLICOLOR_FORCE)' -r -f -a "auto\t'On a terminal'
always\t'Always'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand simulate" -l no-psow -d 'Do not assume power-safe overwrite: an interrupted write may damage bytes outside its range'
complete -c raftlog -n "__fish_raftlog_using_subcommand simulate" -l no-faults -d 'Test power cuts only, without failing devices and damaged files'
complete -c raftlog -n "__fish_raftlog_using_subcommand simulate" -l details -d 'Test every crash point, mode, device fault and job, and print the results after the table'
complete -c raftlog -n "__fish_raftlog_using_subcommand simulate" -l strict -d 'Also exit with 1 on dangerous losses that the level allows, such as a lost vote'
complete -c raftlog -n "__fish_raftlog_using_subcommand simulate" -s q -l quiet -d 'Print only errors, requested data and plans'
complete -c raftlog -n "__fish_raftlog_using_subcommand simulate" -s v -l verbose -d 'Also print details, how the format was recognised, and how long the command took'
complete -c raftlog -n "__fish_raftlog_using_subcommand simulate" -l live -d 'Work on a live copy while the server runs'
complete -c raftlog -n "__fish_raftlog_using_subcommand simulate" -l json -d 'Short for --output json; runs the full test, as --details does'
complete -c raftlog -n "__fish_raftlog_using_subcommand simulate" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c raftlog -n "__fish_raftlog_using_subcommand summary" -l host -d 'The name of this machine in the steps of compare and recover [default: its host name]' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand summary" -l pause -d 'If the files change too fast, pause the server for at most this long in total: 200ms' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand summary" -l lock-timeout -d 'Wait this long for a store that is in use: 500ms, 5s, 2m' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand summary" -l output -d 'Output format' -r -f -a "json\t'One JSON document'"
complete -c raftlog -n "__fish_raftlog_using_subcommand summary" -l progress -d 'How to show progress, on standard error' -r -f -a "auto\t'Bars on a terminal, a line every 10 s elsewhere'
plain\t'A line every 10 s'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand summary" -l redb-layout -d 'Layout file that describes where a redb log stores its terms and vote; `inspect --layout` prints one' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand summary" -l redb-schema -d 'Override the detected redb schema; `raftlog formats` lists the schemas' -r -f -a "raft-boltdb\t''
mocra\t''
zlayer\t''
rivven\t''
tatara\t''
nodedb\t''
sorock\t''
sorock-0.13\t''
hirnd\t''
aspen\t''
blixard\t''
arrow\t''
raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb-any\t''
raftpb\t''
eraftpb\t''
sorock-any\t''
blixard-any\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand summary" -l redb-logs-table -d 'Table that contains the entries' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand summary" -l redb-conf-table -d 'Table that contains the vote and term; {} stands for the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand summary" -l redb-codec -d 'Encoding of the entries' -r -f -a "raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb\t''
raftpb\t''
eraftpb\t''
sorock\t''
blixard\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand summary" -l redb-group-pattern -d 'Name pattern for per-group entry tables, such as log-{}; {} stands for the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand summary" -l redb-file-pattern -d 'Name pattern for per-group files in a directory, such as group-{}.redb; {} is the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand summary" -l wal-dir -d 'The value of etcd\'s own --wal-dir flag; repeat it for each node, in the order of the nodes' -r -f -a "(__fish_complete_directories)"
complete -c raftlog -n "__fish_raftlog_using_subcommand summary" -l color -d 'When to use colour (auto also obeys NO_COLOR and CLICOLOR_FORCE)' -r -f -a "auto\t'On a terminal'
always\t'Always'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand summary" -l live -d 'Work on a live copy while the server runs'
complete -c raftlog -n "__fish_raftlog_using_subcommand summary" -l json -d 'Short for --output json, or for jsonl if entries or records are listed'
complete -c raftlog -n "__fish_raftlog_using_subcommand summary" -s q -l quiet -d 'Print only errors, requested data and plans'
complete -c raftlog -n "__fish_raftlog_using_subcommand summary" -s v -l verbose -d 'Also print details, how the format was recognised, and how long the command took'
complete -c raftlog -n "__fish_raftlog_using_subcommand summary" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c raftlog -n "__fish_raftlog_using_subcommand compare" -l pause -d 'If the files change too fast, pause the server for at most this long in total: 200ms' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand compare" -l members-file -d 'For an application whose logs do not record its members: a file with the voters and learners' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand compare" -l group -d 'Only the group with this name' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand compare" -l lock-timeout -d 'Wait this long for a store that is in use: 500ms, 5s, 2m' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand compare" -l output -d 'Output format' -r -f -a "text\t'Human-readable text'
json\t'One JSON document'"
complete -c raftlog -n "__fish_raftlog_using_subcommand compare" -l progress -d 'How to show progress, on standard error' -r -f -a "auto\t'Bars on a terminal, a line every 10 s elsewhere'
plain\t'A line every 10 s'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand compare" -l redb-layout -d 'Layout file that describes where a redb log stores its terms and vote; `inspect --layout` prints one' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand compare" -l redb-schema -d 'Override the detected redb schema; `raftlog formats` lists the schemas' -r -f -a "raft-boltdb\t''
mocra\t''
zlayer\t''
rivven\t''
tatara\t''
nodedb\t''
sorock\t''
sorock-0.13\t''
hirnd\t''
aspen\t''
blixard\t''
arrow\t''
raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb-any\t''
raftpb\t''
eraftpb\t''
sorock-any\t''
blixard-any\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand compare" -l redb-logs-table -d 'Table that contains the entries' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand compare" -l redb-conf-table -d 'Table that contains the vote and term; {} stands for the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand compare" -l redb-codec -d 'Encoding of the entries' -r -f -a "raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb\t''
raftpb\t''
eraftpb\t''
sorock\t''
blixard\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand compare" -l redb-group-pattern -d 'Name pattern for per-group entry tables, such as log-{}; {} stands for the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand compare" -l redb-file-pattern -d 'Name pattern for per-group files in a directory, such as group-{}.redb; {} is the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand compare" -l wal-dir -d 'The value of etcd\'s own --wal-dir flag; repeat it for each node, in the order of the nodes' -r -f -a "(__fish_complete_directories)"
complete -c raftlog -n "__fish_raftlog_using_subcommand compare" -l color -d 'When to use colour (auto also obeys NO_COLOR and CLICOLOR_FORCE)' -r -f -a "auto\t'On a terminal'
always\t'Always'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand compare" -l members-template -d 'Print a template for --members-file, with each group whose members are unknown'
complete -c raftlog -n "__fish_raftlog_using_subcommand compare" -l live -d 'Work on a live copy while the server runs'
complete -c raftlog -n "__fish_raftlog_using_subcommand compare" -l unnamed -d 'Only the unnamed group, in a store that also has named groups'
complete -c raftlog -n "__fish_raftlog_using_subcommand compare" -l json -d 'Short for --output json, or for jsonl if entries or records are listed'
complete -c raftlog -n "__fish_raftlog_using_subcommand compare" -s q -l quiet -d 'Print only errors, requested data and plans'
complete -c raftlog -n "__fish_raftlog_using_subcommand compare" -s v -l verbose -d 'Also print details, how the format was recognised, and how long the command took'
complete -c raftlog -n "__fish_raftlog_using_subcommand compare" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c raftlog -n "__fish_raftlog_using_subcommand recover" -l member -d 'Id of the node, if its files do not record it' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand recover" -l address -d 'A member\'s new address, or a new id with its address; repeat for each member that moves' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand recover" -l voters -d 'For an application whose logs do not record its members: how many voters the cluster, or each group, had' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand recover" -l server -d 'The server that the nodes belong to, if it cannot be detected from their files' -r -f -a "dkron\t''
consul\t''
nomad\t''
vault\t''
openbao\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand recover" -l members-file -d 'For an application whose logs do not record its members: a file with the voters and learners' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand recover" -l group -d 'Only the group with this name' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand recover" -l lock-timeout -d 'Wait this long for a store that is in use: 500ms, 5s, 2m' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand recover" -l output -d 'Output format' -r -f -a "text\t'Human-readable text'
json\t'One JSON document'"
complete -c raftlog -n "__fish_raftlog_using_subcommand recover" -l progress -d 'How to show progress, on standard error' -r -f -a "auto\t'Bars on a terminal, a line every 10 s elsewhere'
plain\t'A line every 10 s'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand recover" -l allow-loss -d 'Allow these losses: entries, vote, or all [default without a value: all]' -r -f -a "entries\t''
vote\t''
identity\t''
other-files\t''
contents\t''
all\t''
appended-at\t''
extensions\t''
unknown-fields\t''
commit-index\t''
vote-candidate\t''
stable-keys\t''
snapshot-marker\t''
entry-kind\t''
term\t''
hole\t''
groups\t''
superseded-records\t''
payloads\t''
other-tables\t''
state-machine\t''
stale-state-machine\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand recover" -l redb-layout -d 'Layout file that describes where a redb log stores its terms and vote; `inspect --layout` prints one' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand recover" -l redb-schema -d 'Override the detected redb schema; `raftlog formats` lists the schemas' -r -f -a "raft-boltdb\t''
mocra\t''
zlayer\t''
rivven\t''
tatara\t''
nodedb\t''
sorock\t''
sorock-0.13\t''
hirnd\t''
aspen\t''
blixard\t''
arrow\t''
raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb-any\t''
raftpb\t''
eraftpb\t''
sorock-any\t''
blixard-any\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand recover" -l redb-logs-table -d 'Table that contains the entries' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand recover" -l redb-conf-table -d 'Table that contains the vote and term; {} stands for the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand recover" -l redb-codec -d 'Encoding of the entries' -r -f -a "raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb\t''
raftpb\t''
eraftpb\t''
sorock\t''
blixard\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand recover" -l redb-group-pattern -d 'Name pattern for per-group entry tables, such as log-{}; {} stands for the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand recover" -l redb-file-pattern -d 'Name pattern for per-group files in a directory, such as group-{}.redb; {} is the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand recover" -l wal-dir -d 'The value of etcd\'s own --wal-dir flag; repeat it for each node, in the order of the nodes' -r -f -a "(__fish_complete_directories)"
complete -c raftlog -n "__fish_raftlog_using_subcommand recover" -l color -d 'When to use colour (auto also obeys NO_COLOR and CLICOLOR_FORCE)' -r -f -a "auto\t'On a terminal'
always\t'Always'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand recover" -l write -d 'Prepare the node to keep: repair it if necessary, and write its new membership'
complete -c raftlog -n "__fish_raftlog_using_subcommand recover" -l unnamed -d 'Only the unnamed group, in a store that also has named groups'
complete -c raftlog -n "__fish_raftlog_using_subcommand recover" -l json -d 'Short for --output json, or for jsonl if entries or records are listed'
complete -c raftlog -n "__fish_raftlog_using_subcommand recover" -s q -l quiet -d 'Print only errors, requested data and plans'
complete -c raftlog -n "__fish_raftlog_using_subcommand recover" -s v -l verbose -d 'Also print details, how the format was recognised, and how long the command took'
complete -c raftlog -n "__fish_raftlog_using_subcommand recover" -l copy-log -d 'For dqlite, after .reconfigure: copy the log of the first node to the others'
complete -c raftlog -n "__fish_raftlog_using_subcommand recover" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c raftlog -n "__fish_raftlog_using_subcommand repair" -l out -d 'Where to write the result; it must not exist yet' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand repair" -l base -d 'A backup or a saved snapshot with missing entries or an earlier state; may be repeated' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand repair" -l remedy -d 'Apply only the fix with this name, as verify prints it' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand repair" -l member -d 'Id of the node, if its files do not record it' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand repair" -l allow-loss -d 'Allow these losses: entries, vote, or all [default without a value: all]' -r -f -a "entries\t''
vote\t''
identity\t''
other-files\t''
contents\t''
all\t''
appended-at\t''
extensions\t''
unknown-fields\t''
commit-index\t''
vote-candidate\t''
stable-keys\t''
snapshot-marker\t''
entry-kind\t''
term\t''
hole\t''
groups\t''
superseded-records\t''
payloads\t''
other-tables\t''
state-machine\t''
stale-state-machine\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand repair" -l from -d 'Format of SRC, if it is detected wrongly or is too damaged to be recognised' -r -f -a "redb\t''
fastlog\t''
boltdb\t''
raft-fastlog\t''
raft-wal\t''
etcd-wal\t''
raft-engine\t''
rocksdb\t''
dgraph\t''
d-engine\t''
pebble\t''
badger\t''
lmdb\t''
dqlite\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand repair" -l pause -d 'If the files change too fast, pause the server for at most this long in total: 200ms' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand repair" -l lock-timeout -d 'Wait this long for a store that is in use: 500ms, 5s, 2m' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand repair" -l output -d 'Output format' -r -f -a "text\t'Human-readable text'
json\t'One JSON document'"
complete -c raftlog -n "__fish_raftlog_using_subcommand repair" -l progress -d 'How to show progress, on standard error' -r -f -a "auto\t'Bars on a terminal, a line every 10 s elsewhere'
plain\t'A line every 10 s'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand repair" -l redb-layout -d 'Layout file that describes where a redb log stores its terms and vote; `inspect --layout` prints one' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand repair" -l redb-schema -d 'Override the detected redb schema; `raftlog formats` lists the schemas' -r -f -a "raft-boltdb\t''
mocra\t''
zlayer\t''
rivven\t''
tatara\t''
nodedb\t''
sorock\t''
sorock-0.13\t''
hirnd\t''
aspen\t''
blixard\t''
arrow\t''
raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb-any\t''
raftpb\t''
eraftpb\t''
sorock-any\t''
blixard-any\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand repair" -l redb-logs-table -d 'Table that contains the entries' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand repair" -l redb-conf-table -d 'Table that contains the vote and term; {} stands for the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand repair" -l redb-codec -d 'Encoding of the entries' -r -f -a "raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb\t''
raftpb\t''
eraftpb\t''
sorock\t''
blixard\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand repair" -l redb-group-pattern -d 'Name pattern for per-group entry tables, such as log-{}; {} stands for the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand repair" -l redb-file-pattern -d 'Name pattern for per-group files in a directory, such as group-{}.redb; {} is the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand repair" -l wal-dir -d 'The value of etcd\'s own --wal-dir flag; repeat it for each node, in the order of the nodes' -r -f -a "(__fish_complete_directories)"
complete -c raftlog -n "__fish_raftlog_using_subcommand repair" -l color -d 'When to use colour (auto also obeys NO_COLOR and CLICOLOR_FORCE)' -r -f -a "auto\t'On a terminal'
always\t'Always'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand repair" -l in-place -d 'Change the stopped node; `revert` undoes this'
complete -c raftlog -n "__fish_raftlog_using_subcommand repair" -l sole-voter -d 'State that the node is a single-node cluster, if its files do not show that'
complete -c raftlog -n "__fish_raftlog_using_subcommand repair" -l withdraw-grants -d 'For a restored cluster on openraft and redb: keep the old leader from resuming without an election'
complete -c raftlog -n "__fish_raftlog_using_subcommand repair" -l dry-run -d 'Check everything, and only print the plan'
complete -c raftlog -n "__fish_raftlog_using_subcommand repair" -l yes -d 'Replace an interrupted run\'s output'
complete -c raftlog -n "__fish_raftlog_using_subcommand repair" -l json -d 'Short for --output json, or for jsonl if entries or records are listed'
complete -c raftlog -n "__fish_raftlog_using_subcommand repair" -s q -l quiet -d 'Print only errors, requested data and plans'
complete -c raftlog -n "__fish_raftlog_using_subcommand repair" -s v -l verbose -d 'Also print details, how the format was recognised, and how long the command took'
complete -c raftlog -n "__fish_raftlog_using_subcommand repair" -l live -d 'Work on a live copy while the server runs'
complete -c raftlog -n "__fish_raftlog_using_subcommand repair" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c raftlog -n "__fish_raftlog_using_subcommand rewind" -l before -d 'Use the state just before this entry' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand rewind" -l until -d 'Like --before, for the first entry after this time: 14:04, "2026-12-20 14:04", 2h' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand rewind" -l skip -d 'Replace this entry with a no-op; keep the members and all later entries' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand rewind" -l out -d 'Where to write the result; it must not exist yet' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand rewind" -l allow-loss -d 'Allow these losses: entries, vote, or all [default without a value: all]' -r -f -a "entries\t''
vote\t''
identity\t''
other-files\t''
contents\t''
all\t''
appended-at\t''
extensions\t''
unknown-fields\t''
commit-index\t''
vote-candidate\t''
stable-keys\t''
snapshot-marker\t''
entry-kind\t''
term\t''
hole\t''
groups\t''
superseded-records\t''
payloads\t''
other-tables\t''
state-machine\t''
stale-state-machine\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand rewind" -l base -d 'A backup or a saved snapshot with missing entries or an earlier state; may be repeated' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand rewind" -l member -d 'Id of the node, if its files do not record it' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand rewind" -l pause -d 'If the files change too fast, pause the server for at most this long in total: 200ms' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand rewind" -l lock-timeout -d 'Wait this long for a store that is in use: 500ms, 5s, 2m' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand rewind" -l output -d 'Output format' -r -f -a "text\t'Human-readable text'
json\t'One JSON document'"
complete -c raftlog -n "__fish_raftlog_using_subcommand rewind" -l progress -d 'How to show progress, on standard error' -r -f -a "auto\t'Bars on a terminal, a line every 10 s elsewhere'
plain\t'A line every 10 s'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand rewind" -l redb-layout -d 'Layout file that describes where a redb log stores its terms and vote; `inspect --layout` prints one' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand rewind" -l redb-schema -d 'Override the detected redb schema; `raftlog formats` lists the schemas' -r -f -a "raft-boltdb\t''
mocra\t''
zlayer\t''
rivven\t''
tatara\t''
nodedb\t''
sorock\t''
sorock-0.13\t''
hirnd\t''
aspen\t''
blixard\t''
arrow\t''
raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb-any\t''
raftpb\t''
eraftpb\t''
sorock-any\t''
blixard-any\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand rewind" -l redb-logs-table -d 'Table that contains the entries' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand rewind" -l redb-conf-table -d 'Table that contains the vote and term; {} stands for the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand rewind" -l redb-codec -d 'Encoding of the entries' -r -f -a "raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb\t''
raftpb\t''
eraftpb\t''
sorock\t''
blixard\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand rewind" -l redb-group-pattern -d 'Name pattern for per-group entry tables, such as log-{}; {} stands for the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand rewind" -l redb-file-pattern -d 'Name pattern for per-group files in a directory, such as group-{}.redb; {} is the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand rewind" -l wal-dir -d 'The value of etcd\'s own --wal-dir flag; repeat it for each node, in the order of the nodes' -r -f -a "(__fish_complete_directories)"
complete -c raftlog -n "__fish_raftlog_using_subcommand rewind" -l color -d 'When to use colour (auto also obeys NO_COLOR and CLICOLOR_FORCE)' -r -f -a "auto\t'On a terminal'
always\t'Always'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand rewind" -l in-place -d 'Change the stopped node; `revert` undoes this'
complete -c raftlog -n "__fish_raftlog_using_subcommand rewind" -l dry-run -d 'Check everything, and only print the plan'
complete -c raftlog -n "__fish_raftlog_using_subcommand rewind" -l yes -d 'Replace an interrupted run\'s output'
complete -c raftlog -n "__fish_raftlog_using_subcommand rewind" -l live -d 'Work on a live copy while the server runs'
complete -c raftlog -n "__fish_raftlog_using_subcommand rewind" -l json -d 'Short for --output json, or for jsonl if entries or records are listed'
complete -c raftlog -n "__fish_raftlog_using_subcommand rewind" -s q -l quiet -d 'Print only errors, requested data and plans'
complete -c raftlog -n "__fish_raftlog_using_subcommand rewind" -s v -l verbose -d 'Also print details, how the format was recognised, and how long the command took'
complete -c raftlog -n "__fish_raftlog_using_subcommand rewind" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c raftlog -n "__fish_raftlog_using_subcommand apply" -l expect -d 'The fingerprint that was printed with RESULT' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand apply" -l at -d 'Path of the new log, if it is not the usual one for its format' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand apply" -l also -d 'Also install FILE, as PATH; may be repeated' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand apply" -l set-aside -d 'Also move PATH aside, keeping it with the old files; may be repeated' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand apply" -l keep-in -d 'Copy the old log into DIR first, if the node\'s disk has no space for both logs' -r -f -a "(__fish_complete_directories)"
complete -c raftlog -n "__fish_raftlog_using_subcommand apply" -l allow-loss -d 'Allow these losses: entries, vote, or all [default without a value: all]' -r -f -a "entries\t''
vote\t''
identity\t''
other-files\t''
contents\t''
all\t''
appended-at\t''
extensions\t''
unknown-fields\t''
commit-index\t''
vote-candidate\t''
stable-keys\t''
snapshot-marker\t''
entry-kind\t''
term\t''
hole\t''
groups\t''
superseded-records\t''
payloads\t''
other-tables\t''
state-machine\t''
stale-state-machine\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand apply" -l lock-timeout -d 'Wait this long for a store that is in use: 500ms, 5s, 2m' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand apply" -l output -d 'Output format' -r -f -a "text\t'Human-readable text'
json\t'One JSON document'"
complete -c raftlog -n "__fish_raftlog_using_subcommand apply" -l progress -d 'How to show progress, on standard error' -r -f -a "auto\t'Bars on a terminal, a line every 10 s elsewhere'
plain\t'A line every 10 s'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand apply" -l redb-layout -d 'Layout file that describes where a redb log stores its terms and vote; `inspect --layout` prints one' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand apply" -l redb-schema -d 'Override the detected redb schema; `raftlog formats` lists the schemas' -r -f -a "raft-boltdb\t''
mocra\t''
zlayer\t''
rivven\t''
tatara\t''
nodedb\t''
sorock\t''
sorock-0.13\t''
hirnd\t''
aspen\t''
blixard\t''
arrow\t''
raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb-any\t''
raftpb\t''
eraftpb\t''
sorock-any\t''
blixard-any\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand apply" -l redb-logs-table -d 'Table that contains the entries' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand apply" -l redb-conf-table -d 'Table that contains the vote and term; {} stands for the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand apply" -l redb-codec -d 'Encoding of the entries' -r -f -a "raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb\t''
raftpb\t''
eraftpb\t''
sorock\t''
blixard\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand apply" -l redb-group-pattern -d 'Name pattern for per-group entry tables, such as log-{}; {} stands for the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand apply" -l redb-file-pattern -d 'Name pattern for per-group files in a directory, such as group-{}.redb; {} is the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand apply" -l wal-dir -d 'The value of etcd\'s own --wal-dir flag; repeat it for each node, in the order of the nodes' -r -f -a "(__fish_complete_directories)"
complete -c raftlog -n "__fish_raftlog_using_subcommand apply" -l color -d 'When to use colour (auto also obeys NO_COLOR and CLICOLOR_FORCE)' -r -f -a "auto\t'On a terminal'
always\t'Always'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand apply" -l dry-run -d 'Check everything, and only print the plan'
complete -c raftlog -n "__fish_raftlog_using_subcommand apply" -l json -d 'Short for --output json, or for jsonl if entries or records are listed'
complete -c raftlog -n "__fish_raftlog_using_subcommand apply" -s q -l quiet -d 'Print only errors, requested data and plans'
complete -c raftlog -n "__fish_raftlog_using_subcommand apply" -s v -l verbose -d 'Also print details, how the format was recognised, and how long the command took'
complete -c raftlog -n "__fish_raftlog_using_subcommand apply" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c raftlog -n "__fish_raftlog_using_subcommand revert" -l change -d 'The number of an earlier change, once the later changes are reverted; `raftlog inspect` lists them' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand revert" -l allow-loss -d 'Allow these losses: entries, vote, or all [default without a value: all]' -r -f -a "entries\t''
vote\t''
identity\t''
other-files\t''
contents\t''
all\t''
appended-at\t''
extensions\t''
unknown-fields\t''
commit-index\t''
vote-candidate\t''
stable-keys\t''
snapshot-marker\t''
entry-kind\t''
term\t''
hole\t''
groups\t''
superseded-records\t''
payloads\t''
other-tables\t''
state-machine\t''
stale-state-machine\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand revert" -l lock-timeout -d 'Wait this long for a store that is in use: 500ms, 5s, 2m' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand revert" -l output -d 'Output format' -r -f -a "text\t'Human-readable text'
json\t'One JSON document'"
complete -c raftlog -n "__fish_raftlog_using_subcommand revert" -l progress -d 'How to show progress, on standard error' -r -f -a "auto\t'Bars on a terminal, a line every 10 s elsewhere'
plain\t'A line every 10 s'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand revert" -l redb-layout -d 'Layout file that describes where a redb log stores its terms and vote; `inspect --layout` prints one' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand revert" -l redb-schema -d 'Override the detected redb schema; `raftlog formats` lists the schemas' -r -f -a "raft-boltdb\t''
mocra\t''
zlayer\t''
rivven\t''
tatara\t''
nodedb\t''
sorock\t''
sorock-0.13\t''
hirnd\t''
aspen\t''
blixard\t''
arrow\t''
raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb-any\t''
raftpb\t''
eraftpb\t''
sorock-any\t''
blixard-any\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand revert" -l redb-logs-table -d 'Table that contains the entries' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand revert" -l redb-conf-table -d 'Table that contains the vote and term; {} stands for the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand revert" -l redb-codec -d 'Encoding of the entries' -r -f -a "raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb\t''
raftpb\t''
eraftpb\t''
sorock\t''
blixard\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand revert" -l redb-group-pattern -d 'Name pattern for per-group entry tables, such as log-{}; {} stands for the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand revert" -l redb-file-pattern -d 'Name pattern for per-group files in a directory, such as group-{}.redb; {} is the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand revert" -l wal-dir -d 'The value of etcd\'s own --wal-dir flag; repeat it for each node, in the order of the nodes' -r -f -a "(__fish_complete_directories)"
complete -c raftlog -n "__fish_raftlog_using_subcommand revert" -l color -d 'When to use colour (auto also obeys NO_COLOR and CLICOLOR_FORCE)' -r -f -a "auto\t'On a terminal'
always\t'Always'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand revert" -l dry-run -d 'Check everything, and only print the plan'
complete -c raftlog -n "__fish_raftlog_using_subcommand revert" -l json -d 'Short for --output json, or for jsonl if entries or records are listed'
complete -c raftlog -n "__fish_raftlog_using_subcommand revert" -s q -l quiet -d 'Print only errors, requested data and plans'
complete -c raftlog -n "__fish_raftlog_using_subcommand revert" -s v -l verbose -d 'Also print details, how the format was recognised, and how long the command took'
complete -c raftlog -n "__fish_raftlog_using_subcommand revert" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c raftlog -n "__fish_raftlog_using_subcommand discard" -l move-to -d 'Move the old files into this directory instead; they are copied, synced and compared first' -r -f -a "(__fish_complete_directories)"
complete -c raftlog -n "__fish_raftlog_using_subcommand discard" -l allow-loss -d 'Allow these losses: entries, vote, or all [default without a value: all]' -r -f -a "entries\t''
vote\t''
identity\t''
other-files\t''
contents\t''
all\t''
appended-at\t''
extensions\t''
unknown-fields\t''
commit-index\t''
vote-candidate\t''
stable-keys\t''
snapshot-marker\t''
entry-kind\t''
term\t''
hole\t''
groups\t''
superseded-records\t''
payloads\t''
other-tables\t''
state-machine\t''
stale-state-machine\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand discard" -l lock-timeout -d 'Wait this long for a store that is in use: 500ms, 5s, 2m' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand discard" -l output -d 'Output format' -r -f -a "text\t'Human-readable text'
json\t'One JSON document'"
complete -c raftlog -n "__fish_raftlog_using_subcommand discard" -l progress -d 'How to show progress, on standard error' -r -f -a "auto\t'Bars on a terminal, a line every 10 s elsewhere'
plain\t'A line every 10 s'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand discard" -l redb-layout -d 'Layout file that describes where a redb log stores its terms and vote; `inspect --layout` prints one' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand discard" -l redb-schema -d 'Override the detected redb schema; `raftlog formats` lists the schemas' -r -f -a "raft-boltdb\t''
mocra\t''
zlayer\t''
rivven\t''
tatara\t''
nodedb\t''
sorock\t''
sorock-0.13\t''
hirnd\t''
aspen\t''
blixard\t''
arrow\t''
raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb-any\t''
raftpb\t''
eraftpb\t''
sorock-any\t''
blixard-any\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand discard" -l redb-logs-table -d 'Table that contains the entries' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand discard" -l redb-conf-table -d 'Table that contains the vote and term; {} stands for the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand discard" -l redb-codec -d 'Encoding of the entries' -r -f -a "raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb\t''
raftpb\t''
eraftpb\t''
sorock\t''
blixard\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand discard" -l redb-group-pattern -d 'Name pattern for per-group entry tables, such as log-{}; {} stands for the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand discard" -l redb-file-pattern -d 'Name pattern for per-group files in a directory, such as group-{}.redb; {} is the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand discard" -l wal-dir -d 'The value of etcd\'s own --wal-dir flag; repeat it for each node, in the order of the nodes' -r -f -a "(__fish_complete_directories)"
complete -c raftlog -n "__fish_raftlog_using_subcommand discard" -l color -d 'When to use colour (auto also obeys NO_COLOR and CLICOLOR_FORCE)' -r -f -a "auto\t'On a terminal'
always\t'Always'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand discard" -l unfinished-snapshots -d 'Discard the snapshots that the server never finished, instead of the old files'
complete -c raftlog -n "__fish_raftlog_using_subcommand discard" -l dry-run -d 'Check everything, and only print the plan'
complete -c raftlog -n "__fish_raftlog_using_subcommand discard" -l json -d 'Short for --output json, or for jsonl if entries or records are listed'
complete -c raftlog -n "__fish_raftlog_using_subcommand discard" -s q -l quiet -d 'Print only errors, requested data and plans'
complete -c raftlog -n "__fish_raftlog_using_subcommand discard" -s v -l verbose -d 'Also print details, how the format was recognised, and how long the command took'
complete -c raftlog -n "__fish_raftlog_using_subcommand discard" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c raftlog -n "__fish_raftlog_using_subcommand export" -l prefix -d 'Only the keys that begin with this prefix' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand export" -l key -d 'Only this key' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand export" -l before -d 'Use the state just before this entry' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand export" -l until -d 'Like --before, for the first entry after this time: 14:04, "2026-12-20 14:04", 2h' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand export" -l base -d 'A backup or a saved snapshot with missing entries or an earlier state; may be repeated' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand export" -l pause -d 'If the files change too fast, pause the server for at most this long in total: 200ms' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand export" -l lock-timeout -d 'Wait this long for a store that is in use: 500ms, 5s, 2m' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand export" -l output -d 'Output format' -r -f -a "json\t'One JSON document'
script\t'A POSIX script that restores the keys'"
complete -c raftlog -n "__fish_raftlog_using_subcommand export" -l progress -d 'How to show progress, on standard error' -r -f -a "auto\t'Bars on a terminal, a line every 10 s elsewhere'
plain\t'A line every 10 s'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand export" -l redb-layout -d 'Layout file that describes where a redb log stores its terms and vote; `inspect --layout` prints one' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand export" -l redb-schema -d 'Override the detected redb schema; `raftlog formats` lists the schemas' -r -f -a "raft-boltdb\t''
mocra\t''
zlayer\t''
rivven\t''
tatara\t''
nodedb\t''
sorock\t''
sorock-0.13\t''
hirnd\t''
aspen\t''
blixard\t''
arrow\t''
raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb-any\t''
raftpb\t''
eraftpb\t''
sorock-any\t''
blixard-any\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand export" -l redb-logs-table -d 'Table that contains the entries' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand export" -l redb-conf-table -d 'Table that contains the vote and term; {} stands for the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand export" -l redb-codec -d 'Encoding of the entries' -r -f -a "raft-log\t''
openraft-json\t''
openraft-json-term\t''
json-object\t''
openraft-msgpack\t''
openraft-msgpack-term\t''
nodedb\t''
raftpb\t''
eraftpb\t''
sorock\t''
blixard\t''
openraft-bincode\t''
openraft-bincode-name\t''
openraft-bincode-term\t''
openraft-postcard\t''
openraft-postcard-name\t''
openraft-postcard-term\t''
openraft-bincode2\t''
openraft-bincode2-name\t''
openraft-bincode2-term\t''
raw\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand export" -l redb-group-pattern -d 'Name pattern for per-group entry tables, such as log-{}; {} stands for the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand export" -l redb-file-pattern -d 'Name pattern for per-group files in a directory, such as group-{}.redb; {} is the group' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand export" -l namespace -d 'Only this Kubernetes namespace and its objects; may be repeated' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand export" -l revision -d 'Use this revision in the history of etcd\'s store or snapshot' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand export" -l wal-dir -d 'The value of etcd\'s own --wal-dir flag; repeat it for each node, in the order of the nodes' -r -f -a "(__fish_complete_directories)"
complete -c raftlog -n "__fish_raftlog_using_subcommand export" -l color -d 'When to use colour (auto also obeys NO_COLOR and CLICOLOR_FORCE)' -r -f -a "auto\t'On a terminal'
always\t'Always'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand export" -l overwrite -d 'Let the script also replace keys that exist, which destroys their current values'
complete -c raftlog -n "__fish_raftlog_using_subcommand export" -l escaped -d 'The key or prefix is written as ls prints it, with escapes such as \\n and \\x00'
complete -c raftlog -n "__fish_raftlog_using_subcommand export" -l live -d 'Work on a live copy while the server runs'
complete -c raftlog -n "__fish_raftlog_using_subcommand export" -l json -d 'Short for --output json, or for jsonl if entries or records are listed'
complete -c raftlog -n "__fish_raftlog_using_subcommand export" -s q -l quiet -d 'Print only errors, requested data and plans'
complete -c raftlog -n "__fish_raftlog_using_subcommand export" -s v -l verbose -d 'Also print details, how the format was recognised, and how long the command took'
complete -c raftlog -n "__fish_raftlog_using_subcommand export" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c raftlog -n "__fish_raftlog_using_subcommand runbook" -l nodes -d 'The nodes of the cluster, as NAME or NAME=DATA_DIR [default: one node]' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand runbook" -l render -d 'What to print: sh for the script, md for the script with explanations, ansible for a playbook that runs it on each host, inventory for the hosts of that playbook [default: sh]' -r -f -a "sh\t''
md\t''
ansible\t''
inventory\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand runbook" -l keep -d 'For --part: the name of the log to keep' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand runbook" -l patience -d 'For --part: how long to wait for a log that is in use' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand runbook" -l in-use -d 'Used by the generated scripts: exit with 11 if a server has this log open' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand runbook" -l placeholder -d 'Only write a placeholder at LOG, so that the old application does not start' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand runbook" -l plan-for -d 'Used by the generated scripts: print the notes, and check that BACKUPS has enough space for these nodes' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand runbook" -l moved-to -d 'Used by the packaged scripts: if a FastLog has replaced LOG, print its path' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand runbook" -l part -d 'Used by the generated scripts: run this part of a step on one node' -r -f -a "check\t''
state\t''
describe\t''
where\t''
plan\t''
tidy\t''
backup\t''
convert\t''
switch\t''
before-start\t''
back\t''
clean\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand runbook" -l with-name -d 'For --part: the name of the node' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand runbook" -l with-data -d 'For --part: DATA' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand runbook" -l with-log -d 'For --part: LOG' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand runbook" -l with-new-log -d 'For --part: NEW_LOG' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand runbook" -l with-state -d 'For --part: STATE' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand runbook" -l with-schema -d 'For --part: SCHEMA' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand runbook" -l with-file-format -d 'For --part: REDB_FORMAT' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand runbook" -l with-layout -d 'For --part: LAYOUT' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand runbook" -l with-keys -d 'For --part: KEYS' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand runbook" -l with-steps -d 'For --part: all steps of this run' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand runbook" -l with-backups -d 'For --part and --plan-for: BACKUPS' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand runbook" -l progress -d 'How to show progress, on standard error' -r -f -a "auto\t'Bars on a terminal, a line every 10 s elsewhere'
plain\t'A line every 10 s'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand runbook" -l color -d 'When to use colour (auto also obeys NO_COLOR and CLICOLOR_FORCE)' -r -f -a "auto\t'On a terminal'
always\t'Always'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand runbook" -l rolling -d 'Switch one node at a time, followers first, without downtime (Consul, Nomad and Vault)'
complete -c raftlog -n "__fish_raftlog_using_subcommand runbook" -s q -l quiet -d 'Print only errors, requested data and plans'
complete -c raftlog -n "__fish_raftlog_using_subcommand runbook" -s v -l verbose -d 'Also print details, how the format was recognised, and how long the command took'
complete -c raftlog -n "__fish_raftlog_using_subcommand runbook" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c raftlog -n "__fish_raftlog_using_subcommand bench" -l workload -d 'Workloads to measure in full [default: a two-minute sample of every workload]' -r -f -a "A\t''
B\t''
C\t''
D\t''
E\t''
F\t''
G\t''
H\t''
I\t''
S\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand bench" -l engine -d 'Engines to measure; the `limit` engines are baselines that use plain system calls [default: all that are built in]' -r -f -a "limit\t''
limit-joined\t''
limit-direct\t''
fastlog\t''
redb\t''
raft-engine\t''
fjall\t''
okaywal\t''
raft-log\t''
redb-shared\t''
redb-dedicated\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand bench" -l value-size -d 'Value sizes: 128, 4KiB, 1MiB [default: depends on the workload]' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand bench" -l durability -d 'Durability levels: -1 (low), 0 (mid), 1 (high) [default: depends on the workload]' -r -f -a "-1\t''
0\t''
1\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand bench" -l strategy -d 'FastLog strategies: disk-first, mem-first' -r -f -a "disk-first\t''
mem-first\t''"
complete -c raftlog -n "__fish_raftlog_using_subcommand bench" -l flush -d 'FastLog flush policies: immediate, batch, batch:ENTRIES,MS' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand bench" -l job -d 'With --jobs: only jobs whose names contain one of these words, such as verify or etcd' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand bench" -l rounds -d 'Number of rounds; each measures everything once' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand bench" -l seconds -d 'Seconds for each measurement in a round [default: 0.15]' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand bench" -l log -d 'Logs for workload G and for --jobs, as ENTRIESxSIZE [default: 1048576x1KiB]' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand bench" -l go -d 'With --jobs: the program built from tests/helpers/interop, to measure the Go libraries as well' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand bench" -l dir -d 'Directory to work in; bench removes what it creates there' -r -f -a "(__fish_complete_directories)"
complete -c raftlog -n "__fish_raftlog_using_subcommand bench" -l report -d 'Also write the result to a new file, as an HTML page' -r -F
complete -c raftlog -n "__fish_raftlog_using_subcommand bench" -l cell -d 'Run a single measurement (a cell) in this process, for example under a profiler. --dir must be empty. For each cell, bench starts a copy of itself with this flag' -r
complete -c raftlog -n "__fish_raftlog_using_subcommand bench" -l output -d 'Output format' -r -f -a "text\t'Human-readable text'
json\t'One JSON document'"
complete -c raftlog -n "__fish_raftlog_using_subcommand bench" -l progress -d 'How to show progress, on standard error' -r -f -a "auto\t'Bars on a terminal, a line every 10 s elsewhere'
plain\t'A line every 10 s'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand bench" -l color -d 'When to use colour (auto also obeys NO_COLOR and CLICOLOR_FORCE)' -r -f -a "auto\t'On a terminal'
always\t'Always'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand bench" -l jobs -d 'Measure migrate, verify, inspect, backup and restore instead of engines'
complete -c raftlog -n "__fish_raftlog_using_subcommand bench" -l ageing -d 'Measure a log with many groups over time: size, bytes written and read, stalls and time to open'
complete -c raftlog -n "__fish_raftlog_using_subcommand bench" -l many-groups -d 'Measure one thread that appends to 16, 64 or 256 groups, with callbacks and without'
complete -c raftlog -n "__fish_raftlog_using_subcommand bench" -l json -d 'Short for --output json, or for jsonl if entries or records are listed'
complete -c raftlog -n "__fish_raftlog_using_subcommand bench" -s q -l quiet -d 'Print only errors, requested data and plans'
complete -c raftlog -n "__fish_raftlog_using_subcommand bench" -s v -l verbose -d 'Also print details, how the format was recognised, and how long the command took'
complete -c raftlog -n "__fish_raftlog_using_subcommand bench" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c raftlog -n "__fish_raftlog_using_subcommand formats" -l output -d 'Output format' -r -f -a "text\t'Human-readable text'
json\t'One JSON document'"
complete -c raftlog -n "__fish_raftlog_using_subcommand formats" -l progress -d 'How to show progress, on standard error' -r -f -a "auto\t'Bars on a terminal, a line every 10 s elsewhere'
plain\t'A line every 10 s'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand formats" -l color -d 'When to use colour (auto also obeys NO_COLOR and CLICOLOR_FORCE)' -r -f -a "auto\t'On a terminal'
always\t'Always'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand formats" -l json -d 'Short for --output json, or for jsonl if entries or records are listed'
complete -c raftlog -n "__fish_raftlog_using_subcommand formats" -s q -l quiet -d 'Print only errors, requested data and plans'
complete -c raftlog -n "__fish_raftlog_using_subcommand formats" -s v -l verbose -d 'Also print details, how the format was recognised, and how long the command took'
complete -c raftlog -n "__fish_raftlog_using_subcommand formats" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c raftlog -n "__fish_raftlog_using_subcommand explain" -l progress -d 'How to show progress, on standard error' -r -f -a "auto\t'Bars on a terminal, a line every 10 s elsewhere'
plain\t'A line every 10 s'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand explain" -l color -d 'When to use colour (auto also obeys NO_COLOR and CLICOLOR_FORCE)' -r -f -a "auto\t'On a terminal'
always\t'Always'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand explain" -s q -l quiet -d 'Print only errors, requested data and plans'
complete -c raftlog -n "__fish_raftlog_using_subcommand explain" -s v -l verbose -d 'Also print details, how the format was recognised, and how long the command took'
complete -c raftlog -n "__fish_raftlog_using_subcommand explain" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c raftlog -n "__fish_raftlog_using_subcommand schema" -l progress -d 'How to show progress, on standard error' -r -f -a "auto\t'Bars on a terminal, a line every 10 s elsewhere'
plain\t'A line every 10 s'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand schema" -l color -d 'When to use colour (auto also obeys NO_COLOR and CLICOLOR_FORCE)' -r -f -a "auto\t'On a terminal'
always\t'Always'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand schema" -s q -l quiet -d 'Print only errors, requested data and plans'
complete -c raftlog -n "__fish_raftlog_using_subcommand schema" -s v -l verbose -d 'Also print details, how the format was recognised, and how long the command took'
complete -c raftlog -n "__fish_raftlog_using_subcommand schema" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c raftlog -n "__fish_raftlog_using_subcommand completions" -l progress -d 'How to show progress, on standard error' -r -f -a "auto\t'Bars on a terminal, a line every 10 s elsewhere'
plain\t'A line every 10 s'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand completions" -l color -d 'When to use colour (auto also obeys NO_COLOR and CLICOLOR_FORCE)' -r -f -a "auto\t'On a terminal'
always\t'Always'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand completions" -s q -l quiet -d 'Print only errors, requested data and plans'
complete -c raftlog -n "__fish_raftlog_using_subcommand completions" -s v -l verbose -d 'Also print details, how the format was recognised, and how long the command took'
complete -c raftlog -n "__fish_raftlog_using_subcommand completions" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c raftlog -n "__fish_raftlog_using_subcommand man" -l progress -d 'How to show progress, on standard error' -r -f -a "auto\t'Bars on a terminal, a line every 10 s elsewhere'
plain\t'A line every 10 s'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand man" -l color -d 'When to use colour (auto also obeys NO_COLOR and CLICOLOR_FORCE)' -r -f -a "auto\t'On a terminal'
always\t'Always'
never\t'Never'"
complete -c raftlog -n "__fish_raftlog_using_subcommand man" -s q -l quiet -d 'Print only errors, requested data and plans'
complete -c raftlog -n "__fish_raftlog_using_subcommand man" -s v -l verbose -d 'Also print details, how the format was recognised, and how long the command took'
complete -c raftlog -n "__fish_raftlog_using_subcommand man" -s h -l help -d 'Print help (see more with \'--help\')'
