package feed_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/pathedit"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// randomOwner changes a folder at random. Each content is used once, unless it is "same".
type randomOwner struct {
	*machine
	rand *rand.Rand
	// oldest is the oldest revision that edits and rollbacks build on.
	oldest id.Revision
	// names are the components of paths.
	names  []string
	texts  int
	purges []pastPurge
}

// pastPurge is a purge that the owner has made.
type pastPurge struct {
	meta.PurgePlan
	path id.Path
}

// spares reports whether a mirror has some content only in files that the purge was not about: it named none of
// their versions, and they have never been within its path. Resolving a conflict can give such a file the content
// of another. The owner keeps it there too, but may prune it, which a mirror never does.
func (p pastPurge) spares(t *testing.T, mirror *meta.View, hash id.Digest) bool {
	holders := map[entry.ID]bool{}
	folderView := mirror.In(folder)
	for x := range folderView.Entries().All() {
		hasContent := x.IsLive() || x.State == entry.Hidden
		if hasContent && x.Hash == hash && !x.Purged {
			holders[x.ID] = true
		}
	}
	if slices.ContainsFunc(p.Versions, func(x meta.Position) bool { return holders[x.ID] }) {
		return false
	}
	head, err := folderView.Head()
	must(t, err)
	for r := range head.Revision {
		must(t, folderView.Tree("", r+1, func(x meta.Version) error {
			if holders[x.ID] && x.Path.Within(p.path) {
				clear(holders)
			}
			return nil
		}))
	}
	return len(holders) > 0
}

func (o *randomOwner) path() (p id.Path) {
	for range 1 + o.rand.IntN(3) {
		p = p.Join(o.names[o.rand.IntN(len(o.names))])
	}
	return p
}

// revision returns one of the last few revisions that is retained.
func (o *randomOwner) revision() meta.Commit {
	v := o.View()
	defer v.Close()
	head := o.head().Revision
	_, _, r, err := v.In(folder).Retained(head - min(id.Revision(o.rand.IntN(6)), head-o.oldest))
	must(o.t, err)
	c, _, err := v.In(folder).Commit(r)
	must(o.t, err)
	return c
}

func (o *randomOwner) change(e *pathedit.Editor) {
	for range 1 + o.rand.IntN(3) {
		o.texts++
		value := file(fmt.Sprint("text ", o.texts))
		switch o.rand.IntN(8) {
		case 0:
			e.Remove(o.path())
		case 1, 2:
			e.Move(o.path(), o.path())
		case 3:
			value = file("same")
			value.Mode = 0o600 + uint32(o.rand.IntN(2))
			e.Put(o.path(), value)
		case 4:
			e.Put(o.path(), entry.Entry{Kind: entry.Symlink, Content: entry.Content{Target: fmt.Sprint(o.texts)}})
		default:
			e.Put(o.path(), value)
		}
	}
}

func (o *randomOwner) step() {
	switch o.rand.IntN(16) {
	case 0:
		c := o.revision()
		o.try(command.RollbackCmd{Folder: folder, Target: c.Revision, TargetHash: c.Hash.Prefix(), Reopen: true})
	case 1:
		last := o.revision().Revision
		o.prune(last-min(last, id.Revision(o.rand.IntN(20))), last)
	case 2:
		path := o.path()
		o.purges = append(o.purges, pastPurge{PurgePlan: o.purge(path), path: path})
	case 3:
		mode := []string{"copy", "history"}[o.rand.IntN(2)]
		o.do(command.FolderCmd{Op: command.FolderSet, ID: folder, Options: map[string]string{"conflicts": mode}})
	case 4, 5:
		for _, x := range o.conflicts() {
			if x.State == meta.ConflictOpen && x.Loser > o.oldest && o.rand.IntN(2) == 0 {
				o.try(command.ResolveCmd{
					Folder: folder, Conflict: x.Number, Keep: command.Keep(1 + o.rand.IntN(3)), Seen: o.head().Base(),
				})
			}
		}
	case 6, 7, 8, 9, 10:
		o.try(o.plan(o.revision().Revision, o.change))
	default:
		o.try(o.plan(o.head().Revision, o.change))
	}
}

// secrets returns the IDs, version names and hashes in history that the head does not have.
func (m *machine) secrets() map[any]bool {
	v := m.View()
	defer v.Close()
	secrets := map[any]bool{}
	for x := range v.In(folder).Entries().All() {
		secrets[x.ID] = true
		secrets[x.Version.Version] = true
		secrets[x.Hash] = true
	}
	for _, x := range m.tree() {
		delete(secrets, x.ID)
		delete(secrets, x.VersionID)
		delete(secrets, x.Entry.Hash)
	}
	delete(secrets, id.Digest{})
	delete(secrets, file("same").Hash)
	return secrets
}

// mentions returns the IDs, version names and hashes in an item.
func mentions(item protocol.Item) (all []any) {
	if item.Batch != nil {
		for _, v := range item.Batch.Versions {
			all = append(all, v.Entry, v.Version, v.Redirect, v.CopyOf, v.Value.Parent, v.Value.Hash)
		}
	}
	if item.Conflicts != nil {
		for _, x := range item.Conflicts.Open {
			all = append(all, x.Entry, x.Copy, x.Base)
		}
	}
	for _, ref := range item.Purged {
		all = append(all, ref.Entry, ref.Version)
	}
	return all
}

// openConflicts returns the open conflicts between entries that a guest has.
func (m *machine) openConflicts(guest *machine) (open []string) {
	v := guest.View()
	defer v.Close()
	known := v.In(folder).Entries()
	for _, x := range m.conflicts() {
		if x.State == meta.ConflictOpen && known.Revision(x.ID) != 0 && known.Revision(x.CopyID) != 0 {
			open = append(open, fmt.Sprint(x.ID, x.CopyID))
		}
	}
	slices.Sort(open)
	return slices.Compact(open)
}

func TestRandomHistories(t *testing.T) {
	t.Parallel()
	seeds := 3
	if os.Getenv("LOCKSTEP_EXTENDED") != "" {
		seeds = 60
	}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { followRandomHistory(t, uint64(seed)) })
	}
	t.Run("purged content in another file", func(t *testing.T) { followRandomHistory(t, 150) })
}

func followRandomHistory(t *testing.T, seed uint64) {
	o := &randomOwner{machine: newOwner(t), rand: rand.New(rand.NewPCG(seed, 0)), names: []string{"a", "b", "canary"}}
	for range 40 {
		o.step()
	}
	for _, x := range slices.Backward(o.tree()) {
		if strings.Contains(x.Path.Base(), "canary") {
			o.remove(x.Path)
		}
	}
	o.names[2] = "c"
	o.oldest = o.head().Revision
	secrets := o.secrets()
	s := grant(o.machine)
	for range 120 {
		o.step()
		switch o.rand.IntN(12) {
		case 0:
			s.reconnect()
		case 1:
			s.step()
		case 2:
			s.sync()
			equal(t, "open conflicts", s.guest.openConflicts(s.guest), o.openConflicts(s.guest))
		}
	}
	s.sync()

	for _, item := range s.sent {
		if item.Batch != nil && strings.Contains(fmt.Sprint(item.Batch.Versions), "canary") {
			t.Fatalf("the feed has a name from the past: %+v", item.Batch)
		}
		for _, x := range mentions(item) {
			if secrets[x] {
				t.Fatalf("the feed has the %T %v from the past", x, x)
			}
		}
	}
	v := s.guest.view()
	folderView := v.In(folder)
	must(t, folderView.CheckChain(1, func(c meta.ChainCheck) error {
		equal(t, "check", c, meta.ChainCheck{Revision: c.Revision})
		return nil
	}))
	retained := map[id.Digest]bool{file("same").Hash: true}
	must(t, o.view().AllContents(func(_ id.Folder, x meta.Version) error {
		retained[x.Entry.Hash] = true
		retained[x.Lost.Hash] = true
		return nil
	}))
	for _, purge := range o.purges {
		for hash := range purge.Contents {
			_, _, stored, err := folderView.MirrorSource(hash)
			must(t, err)
			if stored && !retained[hash] && !purge.spares(t, v, hash) {
				t.Errorf("the mirror keeps the purged content %v", hash)
			}
		}
	}
	for x := range o.view().In(folder).Entries().All() {
		for mirrored := range folderView.Entries().Records(x.ID, ^id.Revision(0)) {
			if mirrored.Purged && !x.Purged && x.IsLive() && x.Version == mirrored.Version {
				t.Errorf("the mirror has purged a version of %q that the owner keeps", x.Name)
			}
		}
	}
}
