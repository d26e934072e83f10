package folder

import (
	"context"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/sqlite"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// IgnoredPath is an untracked path on disk that a rule ignores.
type IgnoredPath struct {
	Path id.Path
	Kind vfs.Kind
	// RuleFile, Line and Pattern identify the rule. If the file is unusable, Line is 0 and Pattern says
	// why. If the "only" setting excludes the path, RuleFile is empty and Pattern is that setting.
	// For a built-in rule, RuleFile is empty and Pattern starts with "built-in:".
	// For a path that is held, RuleFile is empty and Pattern says so.
	RuleFile id.Path
	Line     int
	Pattern  string
}

const (
	builtInPrefix = "built-in:"
	sidecarRule   = builtInPrefix + "part of a SQLite database"
)

// Ignored calls emit for the topmost ignored paths. It finishes a directory before its subdirectories.
func (in *Inspector) Ignored(ctx context.Context, emit func(IgnoredPath) error) error {
	f, err := in.openWithRules(ctx)
	if err != nil {
		return err
	}
	defer f.Close()
	return in.ignoredBelow(ctx, f, "", emit)
}

// openWithRules opens the root once the first scan has read all ignore files.
func (in *Inspector) openWithRules(ctx context.Context) (vfs.FS, error) {
	err := in.board.running(ctx)
	if err == nil && in.watch.Status().LastScan.IsZero() {
		err = in.watch.Scan(ctx, "")
	}
	if err != nil {
		return nil, err
	}
	return in.ws.Open()
}

func (in *Inspector) ignoredBelow(ctx context.Context, f vfs.FS, dir id.Path, emit func(IgnoredPath) error) error {
	names, _ := f.ReadDir(dir) // The watcher reports unreadable paths.
	var subdirs []id.Path
	for _, name := range names {
		p := dir.Join(name)
		st, err := f.Lstat(p)
		if err != nil || st.Kind == vfs.Absent || p == id.ReservedName {
			continue
		}
		rule, ignored, err := in.ignoredBy(f, p, st.Kind)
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
		if err := in.ignoredBelow(ctx, f, p, emit); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// ruleOf returns the reason that a path is ignored.
func (in *Inspector) ruleOf(p id.Path, kind vfs.Kind) *reason.Reason {
	m := in.watch.Rule(p, kind == vfs.Dir)
	switch {
	case !m.Ignored():
		return reason.Saying("it contains only ignored files")
	case m.Rule.Held():
		return reason.NoLongerIgnored()
	case m.Rule.Only():
		return reason.Sayingf("it is excluded on this machine by %s", m.Rule.Text)
	case m.Rule.BuiltIn():
		return reason.Sayingf("it matches the rule %s", builtInPrefix+m.Rule.Text)
	case m.Rule.Unusable():
		return reason.Sayingf("the ignore file %s cannot be used: %s", render.Quoted(string(m.File())), m.Rule.Text)
	}
	return reason.Sayingf("it matches the rule %s:%d:%s", m.File(), m.Rule.Line, m.Rule.Text)
}

func (in *Inspector) ignoredBy(f vfs.FS, p id.Path, kind vfs.Kind) (rule IgnoredPath, ignored bool, err error) {
	m := in.watch.Rule(p, kind == vfs.Dir)
	if !m.Ignored() {
		return IgnoredPath{Path: p, Kind: kind, Pattern: sidecarRule}, sqlite.Owner(f, p) != "", nil
	}
	if _, tracked, err := in.ws.Local.Get(in.ws.ID, p); err != nil || tracked {
		return rule, false, err
	}
	live, err := in.index.Live([]id.Path{p})
	if err != nil {
		return rule, false, err
	}
	if kind == vfs.Dir && live[p].Kind == vfs.Dir { // It is about to be tracked.
		return rule, false, nil
	}
	if m.Rule.BuiltIn() {
		return IgnoredPath{Path: p, Kind: kind, Pattern: builtInPrefix + m.Rule.Text}, true, nil
	}
	if m.Rule.Only() || m.Rule.Held() {
		return IgnoredPath{Path: p, Kind: kind, Pattern: m.Rule.Text}, true, nil
	}
	return IgnoredPath{p, kind, m.File(), m.Rule.Line, m.Rule.Text}, true, nil
}
