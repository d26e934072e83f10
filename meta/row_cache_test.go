package meta

import (
	"testing"

	"github.com/lockstep-sync/lockstep/meta/command"
)

func TestEachViewKeepsItsOwnState(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	s := w.addWithSecret("l", command.ShareCmd{Kind: command.ShareLogin, Write: true})
	read := func(v *View) Share {
		share, _, err := v.Shares().Get(s.ID)
		w.ok(err)
		return share
	}
	first := w.m.View()
	defer first.Close()
	w.must(w.save(s, put("f", command.Base{}, file("x"))))
	saved := w.m.View()
	defer saved.Close()
	w.must(w.do(nodeA, command.ShareCmd{Op: command.ShareRevoke, ID: s.ID}))
	revoked := w.m.View()
	defer revoked.Close()
	for range 2 { // The old views must neither spoil the cache of the new ones, nor read it.
		w.equal("at first", read(first), s)
		w.equal("charged after the save", read(saved).Used > 0, true)
		w.equal("revoked after the save", read(saved).Revoked, false)
		w.equal("revoked at last", read(revoked).Revoked, true)
	}
}
