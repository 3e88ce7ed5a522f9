//go:build !nofastlog

package main

import (
	"io"

	raftfastlog "github.com/tidwall/raft-fastlog"
)

func openFastlog(path string, syncEachWrite bool) (store, error) {
	if syncEachWrite {
		return raftfastlog.NewFastLogStore(path, raftfastlog.High, io.Discard)
	}
	return raftfastlog.NewFastLogStore(path, raftfastlog.Low, io.Discard)
}

func shrink(path string) error {
	logs, err := raftfastlog.NewFastLogStore(path, raftfastlog.High, io.Discard)
	if err != nil {
		return err
	}
	defer logs.Close()
	return logs.Shrink()
}
