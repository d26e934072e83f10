//go:build !unix

package control

import "io/fs"

func ownedByCurrentUser(fs.FileInfo) bool { return true }
