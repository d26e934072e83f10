//go:build unix

package service

import (
	"io/fs"
	"syscall"
)

// OwnerID returns the user ID of a file's owner.
func OwnerID(st fs.FileInfo) int { return int(st.Sys().(*syscall.Stat_t).Uid) }
