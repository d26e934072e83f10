package meta

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/golden"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// withSecret completes the command for a login or a link.
func (w *world) withSecret(name string, c command.ShareCmd) command.ShareCmd {
	add := w.invitation(name)
	c.Op = command.ShareAdd
	c.ID = add.ID
	c.Folder = add.Folder
	c.Name = name
	c.Invitation = add.Invitation
	c.Guest = id.Node(id.Sum(add.ID[:]))
	return c
}

func (w *world) addWithSecret(name string, c command.ShareCmd) Share {
	w.t.Helper()
	c = w.withSecret(name, c)
	w.must(w.do(nodeA, c))
	return w.share(c.ID)
}

func TestSecretsWorkOnlyForTheirKind(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	shares := []Share{
		w.addGuest(nodeA, "bob"), w.addWithSecret("phone", command.ShareCmd{Kind: command.ShareLogin}),
		w.addWithSecret("l", command.ShareCmd{Kind: command.ShareLink}),
	}
	v := w.m.View()
	defer v.Close()
	for _, s := range shares {
		w.equal("state", s.State(w.now.Add(2*InvitationLifetime)), ShareActive)
		for _, other := range shares {
			_, ok, err := v.Shares().OfSecret(other.Kind, s.Invitation)
			w.ok(err)
			w.equal("found by its secret", ok, other.Kind == s.Kind)
		}
	}
	for _, s := range shares[1:] {
		_, byKey, _ := v.Shares().OfGuest(s.Guest)
		_, bySecret, _ := v.Shares().OfInvitation(s.Invitation)
		w.equal("found as a guest", byKey || bySecret, false)
		w.equal("accept", w.reason(w.do(nodeA, command.ShareCmd{
			Op: command.ShareAccept, Invitation: s.Invitation, Guest: s.Guest,
		})), ReasonUnknownInvite)
	}
	asMember := w.withSecret("x", command.ShareCmd{Kind: command.ShareLogin})
	asMember.Guest = nodeB
	w.equal("a member's key", w.reason(w.do(nodeA, asMember)), ReasonKeyTaken)
}

func TestInvalidLinksAreRefused(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("f", command.Base{}, file("one")), put("l", command.Base{}, link("f")))
	w.commit(nodeA, put("later", command.Base{}, file("one")))
	for name, c := range map[string]command.ShareCmd{
		"unknown kind":          {Kind: command.ShareDevice + 1},
		"device without a code": {Kind: command.ShareDevice},
		"login for a file":      {Kind: command.ShareLogin, Root: w.current("f").ID},
		"guest with a root":     {Root: w.current("f").ID},
		"upload-only guest":     {UploadOnly: true},
		"login at a revision":   {Kind: command.ShareLogin, Revision: 1},
		"unknown entry":         {Kind: command.ShareLink, Root: entry.ID{9}},
		"symlink":               {Kind: command.ShareLink, Root: w.current("l").ID},
		"future revision":       {Kind: command.ShareLink, Revision: 3},
		"before the entry":      {Kind: command.ShareLink, Revision: 1, Root: w.current("later").ID},
		"upload to a file":      {Kind: command.ShareLink, UploadOnly: true, Root: w.current("f").ID},
		"upload to a revision":  {Kind: command.ShareLink, UploadOnly: true, Revision: 1},
	} {
		w.equal(name, w.do(nodeA, w.withSecret("x", c)).Kind, Refused)
	}
}

func TestLinkWritesStayBelowTheRoot(t *testing.T) {
	t.Parallel()
	checkWritesStayBelowTheRoot(t, command.ShareLink)
}

func TestLoginWritesStayBelowTheRoot(t *testing.T) {
	t.Parallel()
	checkWritesStayBelowTheRoot(t, command.ShareLogin)
}

func checkWritesStayBelowTheRoot(t *testing.T, kind command.ShareKind) {
	w := newWorld(t)
	w.commit(nodeA, put("in/f", command.Base{}, file("one")), put("out/f", command.Base{}, file("two")))
	s := w.addWithSecret("l", command.ShareCmd{Kind: kind, Write: true, Root: w.current("in").ID})
	h := w.head()
	for _, o := range []op{
		put("new", command.Base{}, file("x")), put("out/f", h, file("x")), del("out/f", h), del("in", h),
		mv("in/f", "out/g", h), mv("out/f", "in/g", h), mv("out", "in/out", h), mv("in", "other", h),
	} {
		w.equal(fmt.Sprint(o.From, " ", o.Path), w.reason(w.save(s, o)), ReasonForbidden)
	}
	w.commit(nodeA, mv("in/f", "out/g", h))
	w.equal("edit of a file that has left", w.reason(w.save(s, put("in/f", h, file("x")))), ReasonForbidden)
	w.must(w.save(s, put("in/sub/f", w.head(), file("x"))))
	w.wantTree("in: /", "in/sub: /", "in/sub/f: x", "out: /", "out/f: two", "out/g: one")
}

func TestUploadOnlyChangesOnlyItsOwnFiles(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("d/theirs", command.Base{}, file("theirs")), put("gone", command.Base{}, file("y")))
	s := w.addWithSecret("phone", command.ShareCmd{Kind: command.ShareLogin, Write: true, UploadOnly: true})
	w.must(w.save(s, put("d/a", w.head(), file("one")), put("new/b", w.head(), file("two")), put("taken", w.head(), file("x"))))
	before := w.head()
	w.commit(nodeA, put("taken", before, file("theirs")), del("gone", before))
	h := w.head()
	for _, o := range []op{
		put("d/theirs", h, file("x")), del("d/theirs", h), mv("d/theirs", "x", h), mv("d/a", "d/theirs", h),
		del("d/a", h), mv("new", "x", h), del("new", h), put("taken", h, file("y")), put("gone", before, file("z")),
	} {
		w.equal(fmt.Sprint(o.From, " ", o.Path), w.reason(w.save(s, o)), ReasonForbidden)
	}
	w.must(w.save(s, put("d/a", h, file("three"))))
	w.must(w.save(s, mv("d/a", "c", w.head())))
	w.must(w.save(s, del("c", w.head()), put("new/b", w.head(), file("three")))) // a rename over another upload
	w.wantTree("d: /", "d/theirs: theirs", "new: /", "new/b: three", "taken: theirs")
}

func TestLinkProtectsItsRevisionAndLapses(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	for _, name := range []id.Path{"a", "b", "c"} {
		w.commit(nodeA, put(name, command.Base{}, file("one")))
	}
	s := w.addWithSecret("l", command.ShareCmd{Kind: command.ShareLink, Revision: 1, Expires: w.now.Add(time.Hour)})
	survivesPrune := func() bool {
		w.must(w.do(nodeA, command.PruneCmd{Folder: w.folder, Drop: []command.RevisionRange{{First: 1, Last: 2}}}))
		pruned, err := reader{w.db}.isPruned(w.folder, 1)
		w.ok(err)
		return !pruned
	}
	w.equal("while active", survivesPrune(), true)
	w.equal("a link to what is pruned", w.reason(w.do(nodeA, w.withSecret("x", command.ShareCmd{
		Kind: command.ShareLink, Revision: 2,
	}))), ReasonRootGone)
	w.now = w.now.Add(time.Hour)
	w.equal("when expired", survivesPrune(), false)
	extend := command.ShareCmd{Op: command.ShareSet, ID: s.ID, Set: command.SetExpires}
	w.equal("extend", w.reason(w.do(nodeA, extend)), ReasonRootGone)
	w.equal("its name", w.reason(w.do(nodeA, w.invitation("l"))), ReasonNameTaken)

	w.now = w.now.Add(LinkGrace)
	w.equal("extend later", w.reason(w.do(nodeA, extend)), ReasonShareEnded)
	w.must(w.do(nodeA, w.invitation("l")))
	w.equal("revoked", w.share(s.ID).Revoked, true)
}

// TestGoldenLinks pins the rows of links.
func TestGoldenLinks(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("d", command.Base{}, dir()))
	w.addWithSecret("in", command.ShareCmd{
		Kind: command.ShareLink, Write: true, UploadOnly: true, Root: w.current("d").ID,
	})
	w.addWithSecret("out", command.ShareCmd{Kind: command.ShareLink, Revision: 1})
	var lines []string
	for line := range strings.Lines(string(dump(t, w.db))) {
		for _, kind := range []byte{keyGuests, keyShare} {
			if strings.HasPrefix(line, fmt.Sprintf("%x", kind)) {
				lines = append(lines, strings.TrimSpace(line))
			}
		}
	}
	golden.Lines(t, "links.txt", lines)
}

func TestDoubtfulChangesSuspendShares(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	for _, p := range []id.Path{"replaced", "merged", "other"} {
		w.commit(nodeA, put(p, command.Base{}, dir()), put(p+"/f", command.Base{}, file("one")))
	}
	linkTo := func(name string, p id.Path, r id.Revision) Share {
		return w.addWithSecret(name, command.ShareCmd{Kind: command.ShareLink, Root: w.current(p).ID, Revision: r})
	}
	suspended := []Share{linkTo("l1", "replaced", 0), linkTo("l2", "replaced/f", 0), linkTo("l3", "merged", 0)}
	spared := []Share{linkTo("l4", "other", 0), linkTo("l5", "other/f", 0), linkTo("l6", "replaced", 1)}

	old := w.current("replaced")
	unchanged := entry.Change{ID: old.ID, Version: entry.VersionID{1}, Old: dir().At(entry.Location{Name: "replaced"}), Doubtful: true}
	unchanged.New = unchanged.Old
	created := entry.Change{ID: entry.ID{2}, Version: entry.VersionID{2}, New: dir().At(entry.Location{Name: "merged"}), Doubtful: true}
	w.must(w.do(nodeB, command.CommitCmd{
		Folder: suspended[0].Folder, Origin: command.OriginEdit, Changes: []entry.Change{unchanged, created},
	}))
	for _, s := range suspended {
		w.equal(s.Name, w.share(s.ID).State(w.now), ShareSuspended)
		w.equal("replaced", w.share(s.ID).Replaced, true)
		w.must(w.do(nodeA, command.ShareCmd{Op: command.ShareSet, ID: s.ID, Resume: true}))
		w.equal("replaced after resuming", w.share(s.ID).Replaced, false)
	}
	for _, s := range spared {
		w.equal(s.Name, w.share(s.ID).State(w.now), ShareActive)
	}
}
