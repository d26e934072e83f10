package meta

import (
	"fmt"
	"testing"

	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// checkPlan asks Rights about changes, as the member that takes a save does.
func (w *world) checkPlan(s Share, changes []entry.Change) SaveRefusal {
	v := w.m.View()
	defer v.Close()
	rights := Rights{Share: s, Paths: s.Paths(), Shares: v.Shares()}
	return rights.Check(v.In(s.Folder).Entries(), changes, leastChangeOverhead)
}

func TestPlansAreJudgedAsTheirCommits(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("in/f", command.Base{}, file("one")), put("in/repo/.git/config", command.Base{}, file("x")))
	add := func(name string, c command.ShareCmd) Share {
		c.Kind = command.ShareLogin
		return w.addWithSecret(name, c)
	}
	reader := add("reader", command.ShareCmd{})
	small := add("small", command.ShareCmd{Write: true, Quota: 1})
	narrow := add("narrow", command.ShareCmd{Write: true, Root: w.current("in").ID})
	uploader := add("uploader", command.ShareCmd{Write: true, UploadOnly: true})
	h := w.head()
	for _, c := range []struct {
		share  Share
		op     op
		lacks  Right
		reason string
	}{
		{reader, put("new", h, file("x")), RightWrite, ReasonReadOnly},
		{small, put("new", h, file("x")), RightQuota, ReasonOverQuota},
		{narrow, mv("in/f", "f", h), RightRoot, ReasonForbidden},
		{narrow, mv("in/repo", "in/other", h), RightPath, ReasonForbidden},
		{uploader, put("in/f", h, file("x")), RightReplace, ReasonForbidden},
		{uploader, mv("in/repo", "in/other", h), RightReplace, ReasonForbidden}, // It must not learn of the repository.
		{narrow, put("in/new/f", h, file("x")), 0, ""},
	} {
		what := fmt.Sprint(c.share.Name, " ", c.op.From, " ", c.op.Path)
		changes := w.guestChanges(c.op)
		refusal := w.checkPlan(c.share, changes)
		w.equal(what, refusal.Lacks, c.lacks)
		w.equal(what+" names a path", refusal.Path.Refuses(), c.lacks == RightPath)
		w.equal(what+", committed", w.saveChanges(c.share, changes...).Reason, c.reason)
	}
}

func TestPlanWithACycleIsRefused(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("in/a/b/f", command.Base{}, file("one")))
	s := w.addWithSecret("l", command.ShareCmd{Kind: command.ShareLogin, Write: true, Root: w.current("in").ID})
	dir := w.current("in/a")
	change := entry.Change{ID: dir.ID, Old: dir.Entry, New: dir.Entry}
	change.New.Parent = w.current("in/a/b").ID
	w.equal("refused", w.checkPlan(s, []entry.Change{change}).Lacks != 0, true)
}
