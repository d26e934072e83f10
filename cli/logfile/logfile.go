// Package logfile writes the daemon's log, and limits its size.
package logfile

import (
	"errors"
	"os"
	"sync"

	"gopkg.in/natefinch/lumberjack.v2"
)

// File is a log that is renamed when it is full. One such older file is kept. It is safe for concurrent use.
type File struct {
	mu       sync.Mutex
	rotating *lumberjack.Logger
}

// New returns the log at path, which is full at maxMiB. The first write opens or creates it.
func New(path string, maxMiB int) *File {
	return &File{rotating: &lumberjack.Logger{Filename: path, MaxSize: maxMiB, MaxBackups: 1}}
}

// Write appends p, and fails only if the file cannot be written.
//
// Windows cannot rename a file that another program has open. A full log then keeps growing, and each write tries again.
func (f *File) Write(p []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	n, err := f.rotating.Write(p)
	if err == nil || n > 0 {
		return n, err
	}
	// The library's descriptor may have its own offset, from which it would overwrite what is appended here.
	if err := f.rotating.Close(); err != nil {
		return 0, err
	}
	full, err := os.OpenFile(f.rotating.Filename, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return 0, err
	}
	n, err = full.Write(p)
	return n, errors.Join(err, full.Close())
}

// Close closes the file. A later write opens it again.
func (f *File) Close() error { return f.rotating.Close() }
