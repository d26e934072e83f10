package manager

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/folder/vacate"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// Vacate replaces the selection of a folder with only, which excludes the paths of the plan, and then
// removes those. This node stops offering to keep the folder's history. It fails without a change
// unless the folder's engine is still planner, which made the plan.
func (m *Manager) Vacate(ctx context.Context, f id.Folder, planner *folder.Engine, only *ignore.Only, plan *vacate.Plan) (vacate.Report, error) {
	// The lock also keeps the paths from being selected again while they are removed.
	m.changeMu.Lock()
	defer m.changeMu.Unlock()
	if m.folders.Engine(f) != planner {
		return vacate.Report{}, errSettingsChanged
	}
	old, err := m.local.Settings(f)
	if err != nil {
		return vacate.Report{}, err
	}
	next := old
	next.Only = only.String()
	if next.History != HistoryThin {
		next.History = ""
	}
	if err := m.updateOnly(ctx, f, errSettingsChanged, old, next, plan.Untrack); err != nil {
		return vacate.Report{}, err
	}
	if err := m.folders.Engine(f).Compared(ctx); err != nil {
		return vacate.Report{}, err
	}
	return plan.Remove(ctx)
}

// Include adds p and all below it to the selection of a folder, and returns the new "only" setting.
func (m *Manager) Include(ctx context.Context, f id.Folder, p id.Path) (string, error) {
	only, err := m.widen(ctx, f, p)
	if err != nil {
		return "", err
	}
	return cmp.Or(only, "*"), m.waitReconciled(ctx, f)
}

func (m *Manager) widen(ctx context.Context, f id.Folder, p id.Path) (string, error) {
	m.changeMu.Lock()
	defer m.changeMu.Unlock()
	old, err := m.local.Settings(f)
	if err != nil {
		return "", err
	}
	only, err := ignore.ParseOnly(old.Only)
	if err != nil {
		return "", err
	}
	only, err = only.With(p)
	if err != nil {
		return "", err
	}
	next := old
	next.Only = only.String()
	if next == old {
		return next.Only, nil
	}
	return next.Only, m.updateOnly(ctx, f, errSettingsChanged, old, next, func() error { return nil })
}

// ResolveHere is like Resolve, but fails unless this node syncs the folder.
func (r *Registry) ResolveHere(t api.Target) (meta.Folder, *folder.Engine, id.Path, error) {
	f, e, p, err := r.Resolve(t)
	if err == nil && e == nil {
		err = reason.Errorf(reason.UnknownFolder(), "folder %q is not on this machine", f.Name)
	}
	return f, e, p, err
}

// Selection measures a directory and its subdirectories. It reads the metadata of all that is below it.
func (s *Service) Selection(ctx context.Context, r api.SelectionRequest) (api.Selection, error) {
	f, e, p, err := s.folders.ResolveHere(r.Target)
	if err != nil {
		return api.Selection{}, err
	}
	return s.folders.Measure(ctx, f.ID, e.Selection(), p)
}

// tally sums up the entries at or below a path.
type tally struct {
	api.SelectedPath
	path        id.Path
	anyExcluded bool
}

func (t *tally) add(x meta.Version, included bool) {
	t.anyExcluded = t.anyExcluded || !included
	if x.Entry.Kind == entry.Dir {
		t.HasDirectories = t.HasDirectories || x.Path != t.path
		return
	}
	t.Files++
	t.Bytes += x.Entry.Size
	if included {
		t.FilesHere++
		t.BytesHere += x.Entry.Size
	}
}

func (t *tally) result() api.SelectedPath {
	res := t.SelectedPath
	res.Path, res.PathB64 = api.EncodePath(string(t.path))
	switch {
	case !t.anyExcluded:
		res.Here = "all"
	case t.FilesHere == 0:
		res.Here = "none"
	default:
		res.Here = "some"
	}
	return res
}

// Measure describes what only selects at and below p, in the head of folder f.
func (r *Registry) Measure(ctx context.Context, f id.Folder, only *ignore.Only, p id.Path) (api.Selection, error) {
	whole := tally{path: p}
	children := map[string]*tally{}
	err := r.walkHead(ctx, f, p, func(x meta.Version) error {
		included := only.Includes(x.Path, x.Entry.Kind == entry.Dir)
		whole.add(x, included)
		if x.Path == p {
			return nil
		}
		below := strings.TrimPrefix(string(x.Path[len(p):]), "/")
		name, _, isDeeper := strings.Cut(below, "/")
		if !isDeeper && x.Entry.Kind != entry.Dir {
			return nil
		}
		if children[name] == nil {
			children[name] = &tally{path: p.Join(name)}
		}
		children[name].add(x, included)
		return nil
	})
	all := []api.SelectedPath{}
	for _, child := range children {
		all = append(all, child.result())
	}
	slices.SortFunc(all, func(a, b api.SelectedPath) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), strings.Compare(a.Path, b.Path))
	})
	shown := min(len(all), api.MaxSelected)
	return api.Selection{SelectedPath: whole.result(), Directories: all[:shown], More: len(all) - shown}, err
}

// walkHead calls fn for the entries at or below p in the head of folder f, apart from the root.
func (r *Registry) walkHead(ctx context.Context, f id.Folder, p id.Path, fn func(meta.Version) error) error {
	v := r.machine.View()
	defer v.Close()
	folder := v.In(f)
	head, err := folder.Head()
	if err != nil || head.Revision == 0 {
		return err
	}
	return folder.Tree(p, head.Revision, func(x meta.Version) error {
		if ctx.Err() != nil || x.Path == "" {
			return context.Cause(ctx)
		}
		return fn(x)
	})
}

// Excluded reports which of some paths this node does not sync.
func (s *Service) Excluded(_ context.Context, r api.ExcludedRequest) (api.ExcludedResult, error) {
	res := api.ExcludedResult{Excluded: []bool{}}
	f, e, err := s.localFolder("list excluded paths", r.Folder)
	if err != nil {
		return res, err
	}
	v := s.machine.View()
	defer v.Close()
	folder := v.In(f.ID)
	head, err := folder.Head()
	if err != nil {
		return res, err
	}
	for _, raw := range r.Paths {
		p, err := ParseRelative(string(raw))
		if err != nil {
			return res, err
		}
		x, _, err := folder.At(p, head.Revision)
		if err != nil {
			return res, err
		}
		res.Excluded = append(res.Excluded, !e.Selection().Includes(p, x.Entry.Kind == entry.Dir))
	}
	return res, nil
}

// unmatched returns the "only" patterns that match nothing in the head of folder f or in the directory
// root. f is zero if the folder does not exist yet.
func (s *Service) unmatched(ctx context.Context, f id.Folder, root, patterns string) ([]string, error) {
	only, err := ignore.ParseOnly(patterns)
	if err != nil {
		return nil, err
	}
	search := only.Unmatched()
	if search.Done() {
		return nil, nil
	}
	see := func(p id.Path) error {
		search.See(p)
		if search.Done() {
			return fs.SkipAll
		}
		return context.Cause(ctx)
	}
	if !f.IsZero() {
		err = s.folders.walkHead(ctx, f, "", func(x meta.Version) error { return see(x.Path) })
		if errors.Is(err, fs.SkipAll) {
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
	}
	err = fs.WalkDir(os.DirFS(root), ".", func(name string, _ fs.DirEntry, _ error) error { // What is unreadable does not sync.
		switch name {
		case ".":
			return nil
		case id.ReservedName:
			return fs.SkipDir
		}
		return see(id.Path(name))
	})
	return search.Patterns(), err
}
