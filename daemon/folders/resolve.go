package folders

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// byName finds a folder of the cluster.
func (m *Manager) ByName(name string) (meta.Folder, error) {
	rec, ok, err := m.lookUp(name)
	if err == nil && !ok {
		err = control.Errorf(control.CodeFailed, "there is no folder %q", name).WithHint("see `lockstep folder ls`")
	}
	return rec, err
}

// lookUp finds a folder by its name. Right after a start the log may not be
// applied as far as this node knew it: then it waits for that, within bounds,
// before it says that there is none.
func (m *Manager) lookUp(name string) (rec meta.Folder, ok bool, err error) {
	for range 2 {
		v := m.opts.Machine.View()
		rec, ok, err = v.FolderByName(name)
		err = errors.Join(err, v.Close())
		if ok || err != nil {
			return rec, ok, err
		}
		ctx, cancel := context.WithTimeout(context.Background(), lookUpTime)
		cerr := m.WaitReplayed(ctx)
		cancel()
		if cerr != nil {
			return rec, false, nil
		}
	}
	return rec, false, nil
}

// settle waits, within bounds, until the state machine knows the folders that this
// node keeps: right after a crash it may not, though the log does.
func (m *Manager) WaitKnown(ctx context.Context) {
	v := m.opts.Machine.View()
	defer v.Close()
	for f := range m.Engines() {
		if _, ok, err := v.Folder(f); ok || err != nil {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, lookUpTime)
		defer cancel()
		_ = m.WaitReplayed(ctx) // what is known by then is shown
		return
	}
}

// lookUpTime bounds how long a look-up waits for the log: longer than an election.
const lookUpTime = 8 * time.Second

// target finds the folder and the path that the user named. The engine is nil
// where this node does not keep the folder.
func (m *Manager) Resolve(t control.Target) (meta.Folder, *folder.Engine, id.Path, error) {
	if t.Folder != "" {
		rec, ok, err := m.lookUp(t.Folder)
		if err != nil {
			return rec, nil, "", err
		}
		if ok {
			p, err := ParseRelative(string(t.Rel))
			return rec, m.Engine(rec.ID), p, err
		}
		if t.Local == "" {
			return rec, nil, "", control.Errorf(control.CodeFailed, "there is no folder %q", t.Folder).
				WithHint("see `lockstep folder ls`; for a file of that name, write ./%s:%s", t.Folder, string(t.Rel))
		}
	}
	f, e, p, err := m.localTarget(string(t.Local))
	if err != nil && t.Folder != "" && errors.Is(err, errNowhere) {
		err = control.Errorf(control.CodeFailed, "there is no folder %q, and %s is in no folder of this node", t.Folder, string(t.Local)).
			WithHint("see `lockstep folder ls`")
	}
	return f, e, p, err
}

// errNowhere is for a path that is in no folder of this node.
var errNowhere = errors.New("is in no folder of this node")

func (m *Manager) localTarget(path string) (meta.Folder, *folder.Engine, id.Path, error) {
	for _, p := range []string{path, resolved(path)} {
		for f, e := range m.Engines() {
			if !within(p, e.Root()) {
				continue
			}
			rel, err := filepath.Rel(e.Root(), p)
			if err != nil {
				return meta.Folder{}, nil, "", err
			}
			if rel == "." {
				rel = ""
			}
			v := m.opts.Machine.View()
			defer v.Close()
			rec, _, err := v.Folder(f)
			if err != nil {
				return rec, nil, "", err
			}
			q, err := ParseRelative(filepath.ToSlash(rel))
			return rec, e, q, err
		}
	}
	return meta.Folder{}, nil, "", control.Errorf(control.CodeFailed, "%s %w", path, errNowhere).WithHint("see `lockstep folder ls`")
}

// resolved is the path with symlinks in its parent resolved: the last component
// may be gone, or be a symlink that is meant itself.
func resolved(path string) string {
	dir, err := filepath.EvalSymlinks(filepath.Dir(path))
	if err != nil {
		return path
	}
	return filepath.Join(dir, filepath.Base(path))
}

func ParseRelative(rel string) (id.Path, error) {
	rel = strings.Trim(rel, "/")
	if rel == "" {
		return "", nil
	}
	p, err := id.ParsePath(rel)
	if err != nil {
		return "", control.Errorf(control.CodeUsage, "%w", err)
	}
	return p, nil
}

func (m *Manager) Name(f id.Folder) string {
	v := m.opts.Machine.View()
	defer v.Close()
	rec, ok, err := v.Folder(f)
	if err != nil || !ok {
		return f.String()
	}
	return rec.Name
}
