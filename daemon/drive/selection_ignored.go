package drive

import (
	"context"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/sqlite"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// checkIgnored refuses an item that would bring what machines ignore into the destination.
func (s *selection) checkIgnored(ctx context.Context, w *Writer, it *item) error {
	from, to := s.Source.Identity(), s.Destination.Identity()
	checksBelow := it.Kind == entry.Dir && to.isShare() && !s.crossesFolders()
	var paths meta.GuestPaths
	var files, sourceFiles []ignoreFile
	var database entry.Version
	err := s.Destination.Look(func(scope Scope) error {
		paths = scope.Paths
		files = ignoreFilesAbove(scope.Tree, it.to)
		if checksBelow {
			sourceFiles = ignoreFilesAbove(scope.Tree, it.from)
		}
		if sqlite.HasSidecarName(it.to) {
			database = (&changePlanner{tree: scope.Tree}).occupantOf(sqlite.DatabaseOf(it.to))
		}
		return nil
	})
	if err != nil || paths.Withholds(it.to, it.Kind) { // Ignore rules are about the machines' disks.
		return err
	}
	rules, err := w.ignored.load(ctx, to.Folder, files)
	if err != nil {
		return err
	}
	if rules.Match(it.to, it.Kind == entry.Dir).Ignored() {
		return refusedAt(reason.DriveIgnored, topmostIgnored(rules, it.to))
	}
	switch {
	case it.Kind == entry.File && sqlite.HasSidecarName(it.to):
		start, err := w.readStart(ctx, from.Folder, it.Version)
		if err != nil {
			return err
		}
		return w.refuseSidecar(ctx, to.Folder, it.to, start, database)
	case s.crossesFolders():
		return s.checkArriving(ctx, w, it, rules, paths)
	case !checksBelow:
		return nil
	}
	sourceRules, err := w.ignored.load(ctx, from.Folder, sourceFiles)
	if err != nil {
		return err
	}
	return s.Source.Look(func(scope Scope) error {
		before, after := ruledPath{path: it.from, rules: sourceRules}, ruledPath{path: it.to, rules: rules}
		return checkBelow(ctx, scope.Tree, paths.Withholds, it.ID, before, after)
	})
}

// checkArriving applies the destination's rules, and those that the item brings along, to the entries below an item
// from another folder. The source may have caches from before they were ignored. Those are left out, so that they do
// not stop the user's own files.
func (s *selection) checkArriving(ctx context.Context, w *Writer, it *item, rules *ignore.Set, paths meta.GuestPaths) error {
	var arriving []member
	for _, x := range it.entries[1:] {
		if !x.isSeen || paths.Withholds(it.pathOf(x), x.Kind) {
			continue
		}
		arriving = append(arriving, x)
		if x.Name != ignore.Name || x.Kind != entry.File {
			continue
		}
		parsed, err := w.ignored.rulesOf(ctx, s.Source.Identity().Folder, x.Version)
		if err != nil {
			return err
		}
		rules.Put(it.pathOf(x).Dir(), parsed)
	}
	for _, x := range arriving {
		p := it.pathOf(x)
		if !rules.Match(p, x.Kind == entry.Dir).Ignored() {
			continue
		}
		if !ignore.IsCache(p) {
			return refusedAt(reason.DriveIgnored, p)
		}
		s.caches[x.ID] = true
	}
	for _, x := range it.entries[1:] {
		if s.caches[x.ID] || s.caches[x.Parent] {
			s.caches[x.ID] = true
			delete(s.originals, s.move.ArrivalOf(x.ID))
		}
	}
	return nil
}
