package ui

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/client/restore"
	"github.com/lockstep-sync/lockstep/internal/id"
)

type restoreRequest struct {
	Target api.Target  `json:"target"`
	Rev    api.Rev     `json:"rev" doc:"The default is the head."`
	To     api.RawPath `json:"to" doc:"The directory that stands for the folder's root: an absolute path, or one that starts with ~."`
	DryRun bool        `json:"dry_run,omitempty"`
}

type restoreResponse struct {
	Result restore.Result `json:"result"`
	Notice string         `json:"notice"`
	Synced bool           `json:"synced" doc:"Whether the directory is a synced folder. Only there are files that differ replaced, because they can be kept in .lockstep/reverted."`
}

// restore never destroys a file, and writes nothing outside r.To.
func (h handlers) restore(ctx context.Context, r restoreRequest) (res restoreResponse, _ error) {
	to, err := localPath(r.To)
	if err != nil {
		return res, err
	}
	marker, err := os.Lstat(filepath.Join(string(to), id.ReservedName))
	res.Synced = err == nil && marker.IsDir()
	r.Rev.Kind = cmp.Or(r.Rev.Kind, api.RevHead)
	res.Result, err = restore.Run(ctx, h.node, api.TreeRequest{Target: r.Target, Rev: r.Rev}, restore.Options{
		Dest: string(to), KeepPath: true, Home: h.home, Force: res.Synced, DryRun: r.DryRun,
		Now:      time.Now,
		Planned:  func(restore.PlannedEntry) {},
		Progress: func(restore.Progress) {},
		Notice:   func(notice string) { res.Notice = notice },
	})
	return res, err
}
