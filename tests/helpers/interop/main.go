// Command interop reads and writes Raft logs with each format's upstream Go library. The tests
// and benchmarks compare raftlog with it.
//
// LIB is v1 or v2 (raft-boltdb 1 or 2), fast (raft-fastlog), fast-low (raft-fastlog with one sync,
// at the end) or wal (raft-wal with segments of 64 KiB; FILE is then a directory). TIMES is old or
// new: how raft-boltdb 2 encodes append times. The commands are:
//
//	check FILE                      run bbolt's check of pages, keys and freelist
//	dump LIB TIMES FILE             print the stable keys and the entries as JSON lines
//	append LIB FILE COUNT           append COUNT entries, then delete the first entry
//	elect LIB FILE [DIR]            run a hashicorp/raft node on FILE, with the snapshots in DIR;
//	                                print its term and last index after its election
//	seed LIB TIMES SHAPE SEED FILE  generate a log; SHAPE is mixed, sizes, late, novote, empty
//	                                or nothing
//	restored LIB DIR                run a new node in DIR and make it restore a snapshot
//	read LIB FILE                   read every entry with GetLog
//	route LIB FILE LIB FILE         copy a log from the first file to the second
//	ghost FILE                      raft-fastlog: replace the last 5 entries with 2 in a new term
//	shrink FILE                     raft-fastlog: let the library rewrite the file
//	migrate FILE DIR                copy from raft-boltdb 2 to raft-wal with raft-wal's CopyLogs
//	cut FILE COUNT                  raft-wal: replace the last COUNT entries with 2 in a new term
//
// With the build tag nofastlog the program does not need the module of raft-fastlog, and refuses
// the commands that use it.
package main

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"strconv"
	"time"

	"github.com/hashicorp/raft"
	boltdb1 "github.com/hashicorp/raft-boltdb"
	boltdb2 "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
)

// newTerm is higher than every term in the logs that this program changes.
const newTerm = 1 << 20

// store is the interface that every library implements.
type store interface {
	raft.LogStore
	raft.StableStore
	Close() error
}

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(args []string) error {
	switch {
	case len(args) == 2 && args[0] == "check":
		return check(args[1])
	case len(args) == 4 && args[0] == "dump":
		return dump(args[1], args[2] == "new", args[3])
	case len(args) == 4 && args[0] == "append":
		count, err := strconv.ParseUint(args[3], 10, 64)
		if err != nil {
			return err
		}
		return extend(args[1], args[2], count)
	case len(args) == 3 && args[0] == "elect":
		return elect(args[1], args[2], "")
	case len(args) == 4 && args[0] == "elect":
		return elect(args[1], args[2], args[3])
	case len(args) == 6 && args[0] == "seed":
		number, err := strconv.ParseUint(args[4], 10, 64)
		if err != nil {
			return err
		}
		return seed(args[1], args[2], args[3], number, args[5])
	case len(args) == 3 && args[0] == "restored":
		return restored(args[1], args[2])
	case len(args) == 3 && args[0] == "read":
		return read(args[1], args[2])
	case len(args) == 5 && args[0] == "route":
		return route(args[1], args[2], args[3], args[4])
	case len(args) == 2 && args[0] == "ghost":
		return replace("fast", args[1], 5)
	case len(args) == 2 && args[0] == "shrink":
		return shrink(args[1])
	case len(args) == 3 && args[0] == "cut":
		count, err := strconv.ParseUint(args[2], 10, 64)
		if err != nil {
			return err
		}
		return replace("wal", args[1], count)
	case len(args) == 3 && args[0] == "migrate":
		return migrateToWAL(args[1], args[2])
	}
	return fmt.Errorf("usage: interop check|dump|append|elect|seed|restored|read|route|ghost|shrink|cut|migrate ...")
}

func open(version string, newTime bool, path string) (store, error) {
	switch version {
	case "v1":
		return boltdb1.NewBoltStore(path)
	case "fast":
		return openFastlog(path, true)
	case "wal":
		return openWAL(path, 64<<10)
	case "fast-low":
		return openFastlog(path, false)
	}
	return boltdb2.New(boltdb2.Options{Path: path, MsgpackUseNewTimeFormat: newTime})
}

// bounds returns the first and the last index. Both are 0 if the log is empty.
func bounds(logs raft.LogStore) (first, last uint64, err error) {
	if first, err = logs.FirstIndex(); err != nil {
		return 0, 0, err
	}
	last, err = logs.LastIndex()
	return first, last, err
}

// appendEntry stores one entry with the term newTerm.
func appendEntry(logs raft.LogStore, index uint64, kind raft.LogType, data []byte) error {
	log := &raft.Log{Index: index, Term: newTerm, Type: kind, Data: data}
	if kind == raft.LogCommand {
		log.AppendedAt = time.Unix(1700000000, 0)
	}
	return logs.StoreLog(log)
}

func check(path string) error {
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{ReadOnly: true, Timeout: time.Second})
	if err != nil {
		return err
	}
	defer db.Close()
	return db.View(func(tx *bbolt.Tx) error {
		var first error
		for err := range tx.Check() {
			if first == nil {
				first = err
			}
		}
		return first
	})
}

type entry struct {
	Index      uint64  `json:"index"`
	Term       uint64  `json:"term"`
	Kind       uint8   `json:"kind"`
	Data       string  `json:"data_hex"`
	Extensions *string `json:"extensions_hex"`
	AppendedAt string  `json:"appended_at"`
}

func dump(version string, newTime bool, path string) error {
	logs, err := open(version, newTime, path)
	if err != nil {
		return err
	}
	defer logs.Close()
	out := json.NewEncoder(os.Stdout)
	for _, key := range []string{"CurrentTerm", "LastVoteTerm", "LastVoteCand"} {
		value, err := logs.Get([]byte(key))
		if err != nil && err.Error() != "not found" {
			return err
		}
		if err := out.Encode(map[string]string{"stable": key, "hex": hex.EncodeToString(value)}); err != nil {
			return err
		}
	}
	first, last, err := bounds(logs)
	if err != nil {
		return err
	}
	for index := first; index != 0 && index <= last; index++ {
		var log raft.Log
		if err := logs.GetLog(index, &log); err == raft.ErrLogNotFound {
			continue
		} else if err != nil {
			return fmt.Errorf("entry %d: %w", index, err)
		}
		line := entry{
			Index: log.Index, Term: log.Term, Kind: uint8(log.Type), Data: hex.EncodeToString(log.Data),
			AppendedAt: log.AppendedAt.UTC().Format(time.RFC3339Nano),
		}
		if log.Extensions != nil {
			text := hex.EncodeToString(log.Extensions)
			line.Extensions = &text
		}
		if err := out.Encode(line); err != nil {
			return err
		}
	}
	return nil
}

// extend appends small and large entries and deletes the first entry of the log, so that BoltDB
// splits leaves and frees pages.
func extend(version, path string, count uint64) error {
	logs, err := open(version, false, path)
	if err != nil {
		return err
	}
	defer logs.Close()
	last, err := logs.LastIndex()
	if err != nil {
		return err
	}
	for n := uint64(1); n <= count; n++ {
		if err := appendEntry(logs, last+n, raft.LogCommand, make([]byte, n*n%5000)); err != nil {
			return err
		}
	}
	first, err := logs.FirstIndex()
	if err != nil {
		return err
	}
	if first > 0 {
		if err := logs.DeleteRange(first, first); err != nil {
			return err
		}
	}
	return logs.SetUint64([]byte("CurrentTerm"), newTerm)
}

// replace deletes the last count entries and appends two in a new term, as a follower does after a
// conflict with its leader.
func replace(version, path string, count uint64) error {
	logs, err := open(version, false, path)
	if err != nil {
		return err
	}
	defer logs.Close()
	last, err := logs.LastIndex()
	if err != nil {
		return err
	}
	if err := logs.DeleteRange(last+1-count, last); err != nil {
		return err
	}
	for index := last + 1 - count; index <= last+2-count; index++ {
		if err := appendEntry(logs, index, raft.LogNoop, nil); err != nil {
			return err
		}
	}
	return logs.SetUint64([]byte("CurrentTerm"), newTerm)
}
