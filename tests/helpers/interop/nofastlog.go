//go:build nofastlog

package main

import "errors"

var errNoFastlog = errors.New("this program was built without raft-fastlog")

func openFastlog(string, bool) (store, error) {
	return nil, errNoFastlog
}

func shrink(string) error {
	return errNoFastlog
}
