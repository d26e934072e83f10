package folder

import (
	"context"
	"fmt"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/sqlite"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/watcher"
)

// IgnoredPath is an untracked path on disk that a rule ignores.
type IgnoredPath struct {
	Path id.Path
	Kind vfs.Kind
	// RuleFile, Line and Pattern identify the rule. If the file is unusable, Line is 0 and Pattern says
	// why. If the "only" setting excludes the path, RuleFile is empty and Pattern is that setting.
	// For a built-in rule, RuleFile is empty and Pattern starts with "built-in:".
	RuleFile id.Path
	Line     int
	Pattern  string
}

const (
	builtInPrefix = "built-in:"
	sidecarRule   = builtInPrefix + "part of a SQLite database"
)

// Ignored calls emit for the topmost ignored paths. It finishes a directory before its subdirectories.
func (e *Engine) Ignored(ctx context.Context, emit func(IgnoredPath) error) error {
	f, err := e.openWithRules(ctx)
	if err != nil {
		return err
	}
	defer f.Close()
	return e.ignoredBelow(ctx, f, "", emit)
}

// loadLocalRules reads the ignore rules of this node. What they match is neither sent nor received.
func (e *Engine) loadLocalRules() error {
	f, err := e.ws.Open()
	if err != nil {
		return err
	}
	defer f.Close()
	local, err := watcher.ReadLocalRules(f)
	if err != nil {
		return err
	}
	e.watch.SetLocalRules(local)
	e.selection.Store(e.opts.Only.Ignoring(local))
	return nil
}

// includes reports whether neither the "only" setting nor a local ignore rule leaves p out.
func (e *Engine) includes(p id.Path, isDir bool) bool { return e.selection.Load().Includes(p, isDir) }

// openWithRules opens the root once the first scan has read all ignore files.
func (e *Engine) openWithRules(ctx context.Context) (vfs.FS, error) {
	err := e.running(ctx)
	if err == nil && e.watch.Status().LastScan.IsZero() {
		err = e.watch.Scan(ctx, "")
	}
	if err != nil {
		return nil, err
	}
	return e.ws.Open()
}

func (e *Engine) ignoredBelow(ctx context.Context, f vfs.FS, dir id.Path, emit func(IgnoredPath) error) error {
	names, _ := f.ReadDir(dir) // The watcher reports unreadable paths.
	var subdirs []id.Path
	for _, name := range names {
		p := dir.Join(name)
		st, err := f.Lstat(p)
		if err != nil || st.Kind == vfs.Absent || p == id.ReservedName {
			continue
		}
		rule, ignored, err := e.ignoredBy(f, p, st.Kind)
		if ignored {
			err = emit(rule)
		} else if st.Kind == vfs.Dir {
			subdirs = append(subdirs, p)
		}
		if err != nil {
			return err
		}
	}
	for _, p := range subdirs {
		if err := e.ignoredBelow(ctx, f, p, emit); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// excluded returns the reason for a path that this node does not include.
func (e *Engine) excluded(p id.Path, isDir bool) *reason.Reason {
	if !e.opts.Only.Includes(p, isDir) {
		return &reason.Reason{Code: reason.Excluded, Detail: "only=" + e.opts.Only.String()}
	}
	return reason.New(reason.IgnoredLocally)
}

// ruleOf returns the reason that a path is ignored.
func (e *Engine) ruleOf(p id.Path, kind vfs.Kind) *reason.Reason {
	m := e.watch.Rule(p, kind == vfs.Dir)
	switch {
	case !m.Ignored():
		return reason.New(reason.OnlyIgnoredContents)
	case m.Rule.Only():
		return &reason.Reason{Code: reason.Excluded, Detail: m.Rule.Text}
	case m.Rule.BuiltIn():
		return &reason.Reason{Code: reason.IgnoreRule, Detail: builtInPrefix + m.Rule.Text}
	case m.Rule.Unusable():
		return &reason.Reason{Code: reason.IgnoreFileInvalid, Path: string(m.File()), Detail: m.Rule.Text}
	}
	return &reason.Reason{Code: reason.IgnoreRule, Detail: fmt.Sprintf("%s:%d:%s", m.File(), m.Rule.Line, m.Rule.Text)}
}

func (e *Engine) ignoredBy(f vfs.FS, p id.Path, kind vfs.Kind) (rule IgnoredPath, ignored bool, err error) {
	m := e.watch.Rule(p, kind == vfs.Dir)
	if !m.Ignored() {
		return IgnoredPath{Path: p, Kind: kind, Pattern: sidecarRule}, sqlite.Owner(f, p) != "", nil
	}
	if _, tracked, err := e.ws.Local.Get(e.ws.ID, p); err != nil || tracked {
		return rule, false, err
	}
	live, err := watcherIndex{e.ws, &e.selection, e.board}.Live([]id.Path{p})
	if err != nil {
		return rule, false, err
	}
	if kind == vfs.Dir && live[p].Kind == vfs.Dir { // It is about to be tracked.
		return rule, false, nil
	}
	if m.Rule.BuiltIn() {
		return IgnoredPath{Path: p, Kind: kind, Pattern: builtInPrefix + m.Rule.Text}, true, nil
	}
	if m.Rule.Only() {
		return IgnoredPath{Path: p, Kind: kind, Pattern: m.Rule.Text}, true, nil
	}
	return IgnoredPath{p, kind, m.File(), m.Rule.Line, m.Rule.Text}, true, nil
}
