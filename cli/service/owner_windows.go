package service

import "io/fs"

// OwnerID returns -1, as os.Geteuid does.
func OwnerID(fs.FileInfo) int { return -1 }
