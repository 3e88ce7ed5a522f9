package main

import (
	"context"
	"os"

	raftwal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/migrate"
)

// openWAL opens or creates a raft-wal directory. If segmentBytes is 0, segments have the default
// size.
func openWAL(path string, segmentBytes int) (store, error) {
	if err := os.MkdirAll(path, 0o755); err != nil {
		return nil, err
	}
	if segmentBytes == 0 {
		return raftwal.Open(path)
	}
	return raftwal.Open(path, raftwal.WithSegmentSize(segmentBytes))
}

// migrateToWAL copies a log from raft-boltdb 2 with raft-wal's own CopyLogs and the batch size that
// Nomad uses. It does not compare the copy with the source.
func migrateToWAL(source, target string) error {
	in, err := open("v2", false, source)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := openWAL(target, 0)
	if err != nil {
		return err
	}
	defer out.Close()
	if err := migrate.CopyLogs(context.Background(), out, in, 64<<20, nil); err != nil {
		return err
	}
	// Use our own copyStable, because migrate.CopyStable fails on a node that never voted.
	return copyStable(out, in)
}
