package main

import (
	"fmt"

	"github.com/hashicorp/raft"
)

// route copies a log through the libraries' API: GetLog for each entry, StoreLogs in batches of 64,
// and then the stable keys. It does not compare the copy with the source.
func route(from, source, to, target string) error {
	in, err := open(from, false, source)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := open(to, false, target)
	if err != nil {
		return err
	}
	first, last, err := bounds(in)
	if err != nil {
		return err
	}
	batch := make([]*raft.Log, 0, 64)
	for index := first; index != 0 && index <= last; index++ {
		log := new(raft.Log)
		if err := in.GetLog(index, log); err != nil {
			return fmt.Errorf("entry %d: %w", index, err)
		}
		batch = append(batch, log)
		if len(batch) == cap(batch) || index == last {
			if err := out.StoreLogs(batch); err != nil {
				return err
			}
			batch = batch[:0]
		}
	}
	if err := copyStable(out, in); err != nil {
		return err
	}
	return out.Close()
}

// copyStable copies the current term and the last vote. It skips keys that are missing.
func copyStable(out, in raft.StableStore) error {
	for _, key := range []string{"CurrentTerm", "LastVoteTerm"} {
		value, err := in.GetUint64([]byte(key))
		if isMissingKey(err) {
			continue
		}
		if err != nil {
			return fmt.Errorf("key %s: %w", key, err)
		}
		if err := out.SetUint64([]byte(key), value); err != nil {
			return err
		}
	}
	value, err := in.Get([]byte("LastVoteCand"))
	if isMissingKey(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("key LastVoteCand: %w", err)
	}
	return out.Set([]byte("LastVoteCand"), value)
}

// isMissingKey compares the error text, as hashicorp/raft does: each store has its own error value.
func isMissingKey(err error) bool {
	return err != nil && err.Error() == "not found"
}

// read reads every entry of a log through GetLog, as a server does when it starts.
func read(version, path string) error {
	logs, err := open(version, false, path)
	if err != nil {
		return err
	}
	defer logs.Close()
	first, last, err := bounds(logs)
	if err != nil {
		return err
	}
	for index := first; index != 0 && index <= last; index++ {
		if err := logs.GetLog(index, new(raft.Log)); err != nil {
			return fmt.Errorf("entry %d: %w", index, err)
		}
	}
	return nil
}
