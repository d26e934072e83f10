package vfstest

import (
	"os"

	"golang.org/x/sys/unix"
)

// OpenModes lists the ways in which another program can have a file open. Each function opens
// path and returns a function that writes text at the given offset, if the mode allows writing,
// and closes the file. A mapping covers only the first 64 bytes.
var OpenModes = map[string]func(path string) (last func(text string, at int64), err error){
	"reading": func(path string) (func(string, int64), error) {
		f, err := os.Open(path)
		return func(string, int64) { f.Close() }, err
	},
	"writing": func(path string) (func(string, int64), error) {
		f, err := os.OpenFile(path, os.O_RDWR, 0)
		return func(text string, at int64) {
			if _, err := f.WriteAt([]byte(text), at); err != nil {
				panic(err)
			}
			f.Close()
		}, err
	},
	"mapped": func(path string) (func(string, int64), error) {
		f, err := os.OpenFile(path, os.O_RDWR, 0)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		m, err := unix.Mmap(int(f.Fd()), 0, 64, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
		return func(text string, at int64) {
			copy(m[at:], text)
			if err := unix.Munmap(m); err != nil {
				panic(err)
			}
		}, err
	},
	"read lease":  func(path string) (func(string, int64), error) { return openLeased(path, unix.F_RDLCK) },
	"write lease": func(path string) (func(string, int64), error) { return openLeased(path, unix.F_WRLCK) },
}

func openLeased(path string, kind int) (func(string, int64), error) {
	f, err := os.Open(path)
	if err == nil {
		_, err = unix.FcntlInt(f.Fd(), unix.F_SETLEASE, kind)
	}
	return func(string, int64) { f.Close() }, err
}
