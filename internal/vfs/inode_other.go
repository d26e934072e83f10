//go:build !linux && !darwin && !freebsd && !windows

package vfs

import "github.com/lockstep-sync/lockstep/internal/id"

func (r *rootFS) OpenInode(p id.Path) (Inode, error) {
	return nil, rootError("open", p, ErrNotSupported)
}
