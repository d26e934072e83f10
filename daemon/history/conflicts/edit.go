package conflicts

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/history/revisions"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
	"github.com/lockstep-sync/lockstep/meta/rules"
)

// resolvesByEditing reports whether x is resolved by changing the files on this node, which the state machine
// takes for a resolution when the copy goes. That is all a guest can propose, and all a member can queue.
func (s *Service) resolvesByEditing(
	ctx context.Context, f meta.Folder, e *folder.Engine, x meta.Conflict, keep command.Keep,
) bool {
	if f.IsMirror() {
		return true
	}
	// Without a copy on disk, the only edit that closes a conflict is to give the file the other content.
	editCloses := !x.Hidden || keep == command.KeepLoser
	return editCloses && e != nil && e.Editor().SendsEdits() && s.quorum.Unreachable(ctx)
}

// resolveByEditing carries out cmd as the user would by hand.
func (s *Service) resolveByEditing(
	ctx context.Context, f meta.Folder, e *folder.Engine, r api.ResolveRequest, cmd command.ResolveCmd,
) (res api.ResolveResult, err error) {
	if err := s.saveEdits(ctx, f, e); err != nil {
		return res, err
	}
	plan, err := s.planEdits(f, r, cmd)
	if err != nil {
		return res, err
	}
	if err := plan.apply(ctx, e); err != nil {
		return res, fmt.Errorf("resolve %s: %w", r.ID(), err)
	}
	if err := s.saveEdits(ctx, f, e); err != nil {
		return res, err
	}

	v, err := s.views.Queued(f.ID)
	if err != nil {
		return res, err
	}
	defer v.Close()
	folderView := v.In(f.ID)
	x, _, err := folderView.Conflict(cmd.Conflict)
	if err != nil {
		return res, err
	}
	head, err := folderView.Head()
	if err != nil {
		return res, err
	}
	res = api.ResolveResult{
		Conflict: s.describe(f.Name, x), Revision: revisions.PublicNumber(folderView, head.Revision),
	}
	res.OnDisk = true
	res.Local = api.IsQueued(res.Revision)
	if cmd.Keep == command.KeepBoth {
		res.KeptAs = api.DisplayPath(plan.moveTo)
	}
	return res, nil
}

// saveEdits queues the local changes. A guest that reaches the owner also waits for their commit.
func (s *Service) saveEdits(ctx context.Context, f meta.Folder, e *folder.Engine) error {
	if err := e.Capture(ctx); err != nil {
		return err
	}
	if f.IsMirror() && !s.quorum.Leader().IsZero() {
		ctx, cancel := context.WithTimeout(ctx, cluster.CommitTimeout)
		defer cancel()
		_ = e.Flush(ctx) // Otherwise the edits stay queued, and the status shows that.
	}
	return nil
}

// editPlan is a resolution in terms of files.
type editPlan struct {
	edits []folder.Edit
	// edited has, for each edit, the entry that it replaces.
	edited []entry.ID
	// moveTo, if set, is where the copy at moveFrom goes after the edits.
	moveFrom, moveTo id.Path
}

func (p *editPlan) apply(ctx context.Context, e *folder.Engine) error {
	if len(p.edits) > 0 {
		if err := e.Editor().Edit(ctx, p.edits); err != nil {
			return err
		}
	}
	if p.moveTo == "" {
		return nil
	}
	return e.Editor().Rename(ctx, p.moveFrom, p.moveTo)
}

// replace plans to put value, which may be absent, in the place of old and all that it contains.
func (p *editPlan) replace(t *history.Tree, at id.Path, old meta.Version, value entry.Entry) {
	if !old.Entry.Exists() && !value.Exists() {
		return
	}
	p.edits = append(p.edits, folder.Edit{Path: at, Old: old.Entry, New: value})
	p.edited = append(p.edited, old.ID)
	if old.Entry.Kind == entry.Dir {
		p.removeChildren(t, at, old.ID)
	}
}

func (p *editPlan) removeChildren(t *history.Tree, at id.Path, dir entry.ID) {
	for _, child := range slices.Collect(t.Children(dir)) {
		x := t.Head(child)
		p.edits = append(p.edits, folder.Edit{Path: at.Join(x.Name), Old: x.Entry})
		p.edited = append(p.edited, child)
		if x.Kind == entry.Dir {
			p.removeChildren(t, at.Join(x.Name), child)
		}
	}
}

// planEdits translates cmd into changes to the files as they are after the queued saves.
func (s *Service) planEdits(f meta.Folder, r api.ResolveRequest, cmd command.ResolveCmd) (*editPlan, error) {
	v, err := s.views.Queued(f.ID)
	if err != nil {
		return nil, err
	}
	defer v.Close()
	folder := v.In(f.ID)
	x, _, err := folder.Conflict(cmd.Conflict)
	if err != nil {
		return nil, err
	}
	if err := s.checkOpen(v, x, r.ConflictRequest); err != nil {
		return nil, err
	}
	if err := s.setBase(v, x, r, &cmd); err != nil {
		return nil, err
	}
	sides, err := v.In(x.Folder).Sides(x)
	if err != nil {
		return nil, err
	}
	if f.IsMirror() && !hasCopy(x) {
		return nil, api.Failf("resolve %s: only the owner can resolve a conflict that has no copy", r.ID())
	}
	plan, err := planFor(folder.Entries(), x, sides, cmd)
	if errors.Is(err, ErrImpossible) {
		return nil, api.Failf("resolve %s: %v", r.ID(), err).WithActions(r.ShowAction())
	}
	return plan, err
}

// hasCopy reports whether the other version of x is a file or a directory in the folder.
func hasCopy(x meta.Conflict) bool { return !x.Hidden && x.CopyPath != "" }

// impossible is an ErrImpossible that says why.
type impossible string

func (e impossible) Error() string        { return string(e) }
func (e impossible) Is(target error) bool { return target == ErrImpossible }

// planFor translates cmd into changes to the files of t, in which x is open.
func planFor(t *history.Tree, x meta.Conflict, sides meta.Sides, cmd command.ResolveCmd) (*editPlan, error) {
	current, other := sides.Current, sides.Other
	keepsOther := cmd.Keep == command.KeepLoser || cmd.Keep == command.KeepBoth
	if keepsOther && other.Purged {
		return nil, impossible("the other version was purged; keep the current one")
	}
	if isInside(x.CopyPath, x.Path) || isInside(x.Path, x.CopyPath) {
		return nil, impossible("one side is inside the other; move it out and try again")
	}

	plan := &editPlan{moveFrom: x.CopyPath}
	switch {
	case cmd.Keep == command.KeepBoth:
		plan.moveTo = ordinaryPath(t, x.CopyPath, t.Head(x.CopyID).Entry)
	case cmd.Keep == command.KeepLoser && other.Entry.Kind == entry.Dir:
		plan.replace(t, x.Path, current, entry.Entry{})
		plan.moveTo = x.Path
	case cmd.Keep == command.KeepLoser:
		plan.replace(t, x.Path, current, other.Entry)
	case cmd.Keep == command.KeepWith:
		plan.replace(t, x.Path, current, cmd.Entry)
	}
	if hasCopy(x) && plan.moveTo == "" {
		plan.replace(t, x.CopyPath, other, entry.Entry{})
	}
	return plan, t.Err()
}

func isInside(p, dir id.Path) bool { return strings.HasPrefix(string(p), string(dir)+"/") }

// ordinaryPath returns a free path for the conflict copy at p, such as "plan (other).txt".
func ordinaryPath(t *history.Tree, p id.Path, loser entry.Entry) id.Path {
	name := rules.OriginalName(loser.Name)
	ext := path.Ext(name)
	if loser.Kind == entry.Dir || ext == name {
		ext = ""
	}
	stem := strings.TrimSuffix(name, ext)
	free := entry.Location{Parent: loser.Parent, Name: stem + " (other)" + ext}
	for n := 2; ; n++ {
		if _, taken := t.Child(free); !taken {
			return p.Dir().Join(free.Name)
		}
		free.Name = fmt.Sprintf("%s (other %d)%s", stem, n, ext)
	}
}
