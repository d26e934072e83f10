package meta

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// guestChanges is like changes, but leaves out what a guest does not know.
func (w *world) guestChanges(ops ...op) []entry.Change {
	changes := w.changes(ops...)
	for i := range changes {
		c := &changes[i]
		c.Old.Manifest = id.Digest{}
		c.Old.Attributes = entry.Attributes{ModTime: c.Old.ModTime}
		c.New.Attributes = entry.Attributes{ModTime: c.New.ModTime}
		if c.New.SameContent(c.Old) {
			c.New.Manifest = id.Digest{}
		}
	}
	return changes
}

func (w *world) saveCmd(s Share, changes []entry.Change) command.GuestCommitCmd {
	save := id.Sum(fmt.Append(nil, w.index))
	return command.GuestCommitCmd{
		Share: s.ID, Guest: s.Guest, Save: [16]byte(save[:]), Changes: changes, CheckNames: true, CheckPaths: true,
	}
}

func (w *world) saveChanges(s Share, changes ...entry.Change) Outcome {
	w.t.Helper()
	return w.do(nodeB, w.saveCmd(s, changes))
}

func (w *world) save(s Share, ops ...op) Outcome {
	w.t.Helper()
	return w.saveChanges(s, w.guestChanges(ops...)...)
}

// stored returns the version that is live at p in revision r.
func (w *world) stored(p id.Path, r id.Revision) history.Record {
	v := w.m.View()
	defer v.Close()
	x, _, err := v.In(w.folder).At(p, r)
	w.ok(err)
	return v.In(w.folder).Entries().At(x.ID, r)
}

func (w *world) current(p id.Path) history.Record { return w.stored(p, w.head().Revision) }

func (w *world) sees(s Share, x history.Record) bool {
	v := w.m.View()
	defer v.Close()
	_, ok, err := s.VisibleVersions(v.In(s.Folder).Entries()).Find(x.ID, x.Version.Version)
	w.ok(err)
	return ok
}

func TestGuestSaveIsAppliedOnce(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	s := w.addGuest(nodeA, "bob")
	cmd := w.saveCmd(s, w.guestChanges(put("d/f", command.Base{}, file("one"))))
	cmd.Charge = 5000
	w.equal("revision", w.do(nodeB, cmd).Revision, id.Revision(1))
	w.wantTree("d: /", "d/f: one")
	w.commit(nodeA, del("d", w.head()))
	w.must(w.do(nodeA, command.ShareCmd{Op: command.ShareRevoke, ID: s.ID}))
	w.equal("repeat", w.do(nodeC, cmd).Kind, Unchanged)
	w.wantTree()
	w.equal("usage", w.share(s.ID).Used, int64(5000))

	v := w.m.View()
	defer v.Close()
	c, _, err := v.In(w.folder).Commit(1)
	w.ok(err)
	w.equal("author and carrier", []id.Node{c.Node, c.Carrier}, []id.Node{s.Guest, nodeB})
	late, err := v.In(w.folder).LateRevisions(0)
	w.ok(err)
	w.equal("saves by removed authors", len(late), 0)
	for share, want := range map[Share]bool{s: true, {ID: command.ShareID{1}, Folder: w.folder}: false} {
		known, err := v.Shares().HasGuestSave(share, cmd.Save)
		w.ok(err)
		w.equal("known", known, want)
	}
}

func TestGuestRights(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	s := w.addGuest(nodeA, "bob")
	try := func(charge int64) string {
		cmd := w.saveCmd(s, w.guestChanges(put(id.Path(fmt.Sprint(w.index)), command.Base{}, file("x"))))
		cmd.Charge = charge
		return w.reason(w.do(nodeB, cmd))
	}
	w.must(w.do(nodeA, command.ShareCmd{Op: command.ShareSet, ID: s.ID, Set: command.SetWrite}))
	w.equal("reader", try(0), ReasonReadOnly)
	w.must(w.do(nodeA, command.ShareCmd{
		Op: command.ShareSet, ID: s.ID, Set: command.SetWrite | command.SetQuota, Write: true,
		Quota: leastChangeOverhead + 1,
	}))
	w.equal("huge", try(math.MaxInt64), ReasonOverQuota)
	w.equal("negative", try(-1), "not refused")
	w.equal("full", try(0), ReasonOverQuota)
	w.must(w.do(nodeA, command.ShareCmd{
		Op: command.ShareSet, ID: s.ID, Set: command.SetQuota | command.SetExpires, Expires: w.now.Add(time.Hour),
	}))
	w.equal("unlimited", try(math.MaxInt64), "not refused")
	w.equal("usage", w.share(s.ID).Used, int64(math.MaxInt64))
	w.equal("another key", w.reason(w.save(Share{
		ID: s.ID, Guest: nodeC,
	}, put("g", command.Base{}, file("x")))), ReasonShareEnded)
	w.now = w.now.Add(time.Hour)
	w.equal("expired", try(0), ReasonShareEnded)
}

func TestGuestKeepsAttributes(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	private := file("one")
	private.Manifest = id.Digest{1}
	private.Attributes = entry.Attributes{Mode: 0o600, User: "u", Group: "g", Xattrs: "x"}
	w.commit(nodeA, put("edited", command.Base{}, private), put("moved", command.Base{}, private), put("deleted", command.Base{}, private))
	s, base := w.addGuest(nodeA, "bob"), w.head()
	w.must(w.save(s, put("edited", base, file("two")), mv("moved", "there", base), del("deleted", base)))
	w.wantTree("edited: two 600", "there: one 600")
	w.wantConflicts()
	w.equal("moved", w.current("there").WithoutLocation(), private)
	w.equal("edited", w.current("edited").Diff(private.Attributes), entry.ModTime)

	hostile := w.changes(put("new", command.Base{}, file("x")))
	hostile[0].New.Attributes = entry.Attributes{Mode: 0o4777, User: "root", Xattrs: "x"}
	w.must(w.saveChanges(s, hostile...))
	w.equal("new", w.current("new").Attributes, entry.Attributes{Mode: 0o644})
}

func TestGuestContentIsNeverExecutable(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("a", command.Base{}, file("one")), chmod("b", command.Base{}, file("one"), 0o4755), chmod("c", command.Base{}, file("one"), 0o755))
	s, base := w.addGuest(nodeA, "bob"), w.head()
	w.commit(nodeA, chmod("a", base, file("one"), 0o755), chmod("c", base, file("two"), 0o755))
	w.must(w.save(s, put("a", base, file("x")), put("b", base, file("y")), put("c", base, file("z"))))
	w.must(w.save(s, mv("c", "d", w.head())))
	w.wantTree("a: x", "b: y", "c (conflict bob r3): z", "d: two 755")
}

// A tombstone with the guest's content and the owner's mode would come back as an executable.
func TestGuestCannotChangeAnEntryTwice(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, chmod("run", command.Base{}, file("one"), 0o755))
	s, run := w.addGuest(nodeA, "bob"), w.current("run")
	twin := w.guestChanges(put("run", command.Base{}, file("one")))[0]
	w.must(w.saveChanges(s, twin))
	script := file("script").At(run.Location)
	edit := entry.Change{ID: twin.ID, Version: entry.VersionID{1}, Base: twin.Version, Old: twin.New, New: script}
	remove := entry.Change{ID: run.ID, Version: entry.VersionID{2}, Old: script}
	w.equal("an edit through a redirect, and a deletion", w.saveChanges(s, edit, remove).Kind, Refused)
	w.wantTree("run: one 755")
}

func TestVersionFinderHasOneBudget(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	s := w.addGuest(nodeA, "bob")
	const versions = 2 * minVisibleSearch
	for i := range versions {
		w.commit(nodeA, put("f", w.head(), file(fmt.Sprint(i))))
	}
	oldest, newest := w.stored("f", 1).Version, w.current("f").Version
	v := w.m.View()
	defer v.Close()
	finder := s.VisibleVersions(v.In(s.Folder).Entries())
	finder.budget = 3 * versions
	finds := func(version entry.VersionID) bool {
		_, ok, err := finder.Find(newest.ID, version)
		w.ok(err)
		return ok
	}
	w.equal("an old version", finds(oldest.Version), true)
	w.equal("invented versions", finds(entry.VersionID{0xff, 1}) || finds(entry.VersionID{0xff, 2}), false)
	w.equal("an old version beyond the budget", finds(oldest.Version), false)
	w.equal("the newest version beyond the budget", finds(newest.Version), true)
}

func TestGuestEditsFollowItsConflictCopy(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("f", command.Base{}, file("one")))
	s, base := w.addGuest(nodeA, "bob"), w.head()
	w.commit(nodeA, put("f", base, file("theirs")))
	first := w.guestChanges(put("f", base, file("v1")))[0]
	w.must(w.saveChanges(s, first))
	w.equal("visible under its own entry", w.sees(s, history.Record{Version: entry.Version{ID: first.ID, Version: first.Version}}), true)
	second := entry.Change{ID: first.ID, Version: entry.VersionID{2}, Base: first.Version, Old: first.New, New: file("v2").At(first.New.Location)}
	w.must(w.saveChanges(s, second))
	w.wantTree("f: theirs", "f (conflict bob r3): v2")
}

func TestGuestCannotDivertEdits(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("f", command.Base{}, file("one")), put("g", command.Base{}, file("one")), put("h", command.Base{}, file("one")))
	s, base := w.addGuest(nodeA, "bob"), w.head()

	// This gets an alias, under the name of the version that the member's next edit is based on.
	collision := w.guestChanges(put("g", command.Base{}, dir()))[0]
	collision.Version = w.current("f").Version.Version
	w.must(w.saveChanges(s, collision))
	w.commit(nodeA, put("f", base, file("two")))
	w.equal("the member's edit", show(w.current("f").Entry), "two")

	w.commit(nodeC, put("f", base, file("three")))
	for _, taken := range []id.Path{"f (conflict c r4)", "h"} {
		edit := w.guestChanges(put("h", base, file("x")))[0]
		edit.Version = w.current(taken).Version.Version
		w.equal("the version of "+string(taken), w.saveChanges(s, edit).Kind, Refused)
	}
}

func TestGuestCannotReachThePast(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.setConflicts(conflictsHistory)
	w.commit(nodeA, put("f", command.Base{}, file("v1")), put("secret/gone", command.Base{}, file("x")), put("h", command.Base{}, file("one")))
	past := w.head()
	w.commit(nodeA, put("f", past, file("v2")), del("secret", past), put("h", past, file("two")))
	w.commit(nodeC, put("h", past, file("three")))
	w.commit(nodeA, put("f", w.head(), file("v3")))
	s := w.addGuest(nodeA, "bob")
	w.equal("a replaced version", w.sees(s, w.stored("f", 1)), false)
	w.equal("a deleted file", w.sees(s, w.stored("secret/gone", 1)), false)
	w.equal("the version at the grant", w.sees(s, w.current("f")), true)

	w.equal("revive a file", w.reason(w.save(s, mv("secret/gone", "back", past))), ReasonNotVisible)
	w.equal("revive a directory", w.reason(w.save(s, put("secret/new", past, file("y")))), ReasonNotVisible)

	// The tombstone of a hidden copy is newer than the grant, but its value is not.
	v := w.m.View()
	defer v.Close()
	conflict, _, err := v.In(w.folder).Conflict(1)
	w.ok(err)
	hidden := v.In(w.folder).Entries().Head(conflict.CopyID)
	w.must(w.do(nodeA, command.ResolveCmd{Folder: w.folder, Conflict: 1, Keep: command.KeepWinner, Seen: w.head()}))
	probe := entry.Change{ID: hidden.ID, Version: entry.VersionID{1}, Old: file("y").At(hidden.Location), New: hidden.Entry}
	w.equal("probe a hidden copy", w.reason(w.saveChanges(s, probe)), ReasonNotVisible)

	// For a member, this edit would change nothing, because the file once went from v1 to v2.
	w.setConflicts("copy")
	guess := w.must(w.save(s, put("f", past, file("v2"))))
	w.equal("a correct guess", guess.Kind, Accepted)
	after := w.m.View()
	defer after.Close()
	conflict, _, err = after.In(w.folder).Conflict(2)
	w.ok(err)
	w.equal("base of the conflict", conflict.Base, id.Revision(0))
}

func TestGuestCannotClaimContent(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("f", command.Base{}, file("one")), put("purged", command.Base{}, file("two")), put("twin", command.Base{}, file("three")))
	s, base := w.addGuest(nodeA, "bob"), w.head()
	w.commit(nodeA, put("f", base, file("v2")), del("purged", base))
	w.commit(nodeA, del("f", w.head()))
	w.must(w.do(nodeA, command.PurgeCmd{
		Folder: w.folder, Path: "purged", Versions: []Position{{Revision: 1, ID: w.stored("purged", 1).ID}},
	}))
	redirected := w.guestChanges(put("twin", command.Base{}, file("three")))[0]
	w.must(w.saveChanges(s, redirected))
	w.equal("a redirected version", w.sees(s, history.Record{Version: entry.Version{ID: redirected.ID, Version: redirected.Version}}), true)

	for _, i := range []entry.ID{w.stored("f", 1).ID, redirected.ID} {
		guessed := file("another folder's")
		move := entry.Change{ID: i, Version: entry.VersionID{1}, Old: guessed.At(entry.Location{Name: "f"}), New: guessed.At(entry.Location{Name: "loot"})}
		w.equal("a move with a guessed hash", w.reason(w.saveChanges(s, move)), ReasonNotVisible)
	}
	w.equal("a move of purged content", w.reason(w.save(s, mv("purged", "back", base))), ReasonNotVisible)
	w.must(w.save(s, mv("f", "g", base)))
	w.wantTree("g: v2", "twin: three")
}

func TestVisibilityAfterTheFirstRevisionIsPruned(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("f", command.Base{}, file("v1")), put("g", command.Base{}, file("one")))
	w.commit(nodeA, put("f", w.head(), file("v2")))
	s := w.addGuest(nodeA, "bob")
	w.commit(nodeA, put("f", w.head(), file("v3")))
	offline := w.guestChanges(put("f", w.at(2), file("mine")))
	w.must(w.do(nodeA, command.PruneCmd{Folder: w.folder, Drop: []command.RevisionRange{{First: 2, Last: 2}}}))
	w.equal("the version before the pruned one", w.sees(s, w.stored("f", 1)), false)
	w.equal("a version that is still live", w.sees(s, w.stored("g", 1)), true)
	w.must(w.saveChanges(s, offline...))
	w.wantTree("f: v3", "f (conflict bob r4): mine", "g: one")
}

func TestPruningKeepsWhatAGuestReplaced(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	s := w.addGuest(nodeA, "bob")
	w.commit(nodeA, put("f", command.Base{}, file("v1")))
	w.commit(nodeA, put("f", w.head(), file("v2")))
	w.must(w.save(s, del("f", w.head())))
	prune := func() []command.RevisionRange {
		w.must(w.do(nodeA, command.PruneCmd{Folder: w.folder, Drop: []command.RevisionRange{{First: 1, Last: 2}}}))
		v := w.m.View()
		defer v.Close()
		pruned, err := v.In(w.folder).PrunedRanges()
		w.ok(err)
		return pruned
	}
	w.now = w.now.Add(GuestRetention - time.Minute)
	w.equal("pruned", prune(), []command.RevisionRange{{First: 1, Last: 1}})
	w.now = w.now.Add(time.Minute)
	w.equal("pruned", prune(), []command.RevisionRange{{First: 1, Last: 2}})
}

func TestGuestMayChange(t *testing.T) {
	t.Parallel()
	var paths GuestPaths
	forbidden := []id.Path{
		"", "../x", ".git", "a/.GIT/config", "x.git/hooks/y", ".git./x", ".git /x", "GIT~1/x", "gi7eba~1", ".g\u200cit/x", ".g\u0131t",
		".git::$INDEX_ALLOCATION/x", `a\.git\x`, "a/.lockstep/ignore", ".lockstepignore", "a/.Loc\u212a\u017ftepIgnore", ".lock\ufb05epignore",
		"LOCKST~2", ".lockstepignore (conflict a r1)", ".stignore", "a/HEAD", "Head", id.Path(strings.Repeat("d/", MaxGuestDepth) + "f"),
	}
	for _, p := range forbidden {
		if paths.MayChange(p, entry.File) {
			t.Errorf("%q is allowed", p)
		}
	}
	for _, p := range []id.Path{"f", ".gitignore", ".github/x", "notes.git", "head/f", "Head: notes", "a~1", "\xff", "..."} {
		if !paths.MayChange(p, entry.File) {
			t.Errorf("%q is forbidden", p)
		}
	}
	if paths.MayChange("l", entry.Symlink) || paths.MayChange("x.git", entry.Dir) {
		t.Error("a symlink or a bare repository is allowed")
	}
}

func TestGuestForbiddenChanges(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	var ops []op
	for _, p := range []id.Path{"f", "d/f", "p/.git/config", "p/.lockstepignore", "bare/HEAD", "bare/objects/o", "bare/refs/r", "bare/config", "half/HEAD", "q/.git/config", "app/sub/.lockstepignore", "srv/bare/HEAD"} {
		ops = append(ops, put(p, command.Base{}, file("one")))
	}
	deep := id.Path(strings.Repeat("n/", MaxGuestDepth-1) + "n")
	w.commit(nodeA, append(ops, put("up/l", command.Base{}, link("../f")), put("in/sub/l", command.Base{}, link("../x")), put(deep, command.Base{}, dir()))...)
	s, b := w.addGuest(nodeA, "bob"), w.head()
	for _, o := range []op{
		put("l", b, link("f")), del("up/l", b), mv("up/l", "l", b), put("p/.lockstepignore", b, file("x")),
		del("p/.lockstepignore", b), mv("p/.lockstepignore", "x", b), mv("f", ".lockstepignore", b),
		put("p/.lockstepignore", command.Base{}, file("x")), put("p/.git/hooks/x", b, file("x")),
		mv("p/.git/config", "x", b), mv("f", "p/.git/f", b), mv("d", ".git", b), mv("d", "d.git", b),
		mv("p/.git", "x", b), del("p", b), put("bare/config", b, file("x")), mv("bare", "x", b),
		put("d/HEAD", b, file("x")), put("half/Objects", b, dir()), mv("up", "d/up", b), mv("n", "d/n", b),
		put(deep+"/f", b, file("x")), mv("p", "d/p", b), mv("p", "p.old", b), mv("app", "app.old", b),
		mv("q", "d/q", b), mv("q", "q.old", b), mv("half", "d/half", b), mv("srv", "srv.old", b),
	} {
		w.equal(fmt.Sprintf("%.20q from %q", o.Path, o.From), w.reason(w.save(s, o)), ReasonForbidden)
	}
	w.equal("path", string(w.save(s, put("bare/config", b, file("x"))).Detail), "bare/config")
	disguised := w.guestChanges(put("f", b, file("x")))[0]
	disguised.ID = w.current("p/.git/config").ID
	w.equal("another entry's ID", w.reason(w.saveChanges(s, disguised)), ReasonForbidden)
	w.equal("head", w.head(), b)

	v := w.m.View()
	defer v.Close()
	tree := v.In(w.folder).Entries()
	for p, want := range map[id.Path]bool{"bare": false, "bare/x/y": false, "half/refs": false, "half/x": true, "new/x": true} {
		w.equal("may change "+string(p), s.Paths().MayChangeIn(tree, p, entry.Dir), want)
	}
	for p, want := range map[id.Path]bool{"up": false, "n": false, "in": true, "q": false, "p": false} {
		w.equal("may move "+string(p), s.Paths().MayMove(tree, w.current(p).ID, "d/x"), want)
	}

	for p, want := range map[id.Path]bool{"up": true, "n": true, "app": false} {
		w.equal("may rename "+string(p), s.Paths().MayMove(tree, w.current(p).ID, "x"), want)
	}

	touched := dir()
	touched.ModTime.Seconds = 9
	w.must(w.save(s, mv("in", "d/in", b), mv("up", "renamed", b), put("q/.git", b, touched), put("half/x", b, file("x"))))
	w.equal("time of a Git directory", w.current("q/.git").ModTime, entry.Time{})
}

func TestGuestCannotMoveEntriesToPathsThatAreTooLong(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	const name = 200 // bytes, with its slash
	chain := id.Path(strings.Repeat("/"+strings.Repeat("d", name-1), MaxGuestPath/name))
	w.commit(nodeA, put("a"+chain, command.Base{}, file("x")), put("b", command.Base{}, dir()))
	s := w.addGuest(nodeA, "bob")
	longest := id.Path(strings.Repeat("a", MaxGuestPath-len(chain)))
	for _, to := range []id.Path{longest + "a", "b/" + longest[1:]} {
		w.equal("move to "+string(to), w.reason(w.save(s, mv("a", to, w.head()))), ReasonForbidden)
	}
	w.must(w.save(s, mv("a", longest, w.head())))
	w.equal("new file", w.reason(w.save(s, put(longest+chain+"d", w.head(), file("x")))), ReasonForbidden)

	// The owner can make such paths, and the guest can shorten them again.
	w.commit(nodeA, mv(longest, "b/"+longest, w.head()))
	w.must(w.save(s, mv("b/"+longest, "a", w.head())))

	old := w.saveCmd(s, w.guestChanges(mv("a", "b/"+longest, w.head())))
	old.CheckPaths = false
	w.must(w.do(nodeB, old))
}

// The rules would drop these directories one at a time, and follow the whole chain for each.
func TestGuestWorkIsBounded(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	number := func(i int) entry.ID { return entry.ID{1, byte(i), byte(i >> 8)} }
	var chain []entry.Change
	for i := range 1000 {
		chain = append(chain, entry.Change{ID: number(i), Version: entry.VersionID{1}, New: dir().At(entry.Location{Parent: number(i + 1), Name: "d"})})
	}
	w.equal("outcome", w.saveChanges(w.addGuest(nodeA, "bob"), chain...).Kind, Refused)
}

// Whatever a guest makes of the IDs and values in history, the past and the protected files stay as they are.
func TestRandomGuestSaves(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("past/past", command.Base{}, file("x")), put("d/f", command.Base{}, file("y")), put(".git/config", command.Base{}, file("z")), put("l", command.Base{}, link("f")))
	w.commit(nodeA, del("past", w.head()), put("d/f", w.head(), file("one")), chmod("run", command.Base{}, file("two"), 0o755))
	s := w.addGuest(nodeA, "bob")
	protected := []history.Record{w.current(".git"), w.current(".git/config"), w.current("l")}
	random := rand.New(rand.NewPCG(1, 2))
	for round := range 300 {
		v := w.m.View()
		var pool []history.Record
		for x := range v.In(w.folder).Entries().All() {
			pool = append(pool, x)
		}
		w.ok(v.Close())
		some := func() history.Record { return pool[random.IntN(len(pool))] }
		var changes []entry.Change
		for i := range 1 + random.IntN(2) {
			x := some()
			c := entry.Change{ID: x.ID, Version: entry.VersionID{1, byte(i), byte(round), byte(round >> 8)}, Base: some().Version.Version, Old: x.Entry, New: x.Entry}
			c.New.Location = entry.Location{Parent: some().Parent, Name: string('a' + rune(random.IntN(3)))}
			switch random.IntN(6) {
			case 0:
				c.New = entry.Entry{}
			case 1:
				c.ID = some().ID
			case 2:
				c.New.Content = file("mine").Content
			case 3:
				c = entry.Change{ID: entry.ID(c.Version), Version: c.Version, New: dir().At(c.New.Location)}
			}
			changes = append(changes, c)
		}
		w.saveChanges(s, changes...)
		for line := range strings.Lines(w.tree() + "\n") {
			if strings.Contains(line, "past") || strings.Contains(line, ": x") || strings.Contains(line, ": y") || strings.Contains(line, "mine 755") {
				t.Fatalf("round %d: %s", round, line)
			}
		}
	}
	w.checkInvariants()
	w.equal("protected files", []history.Record{w.current(".git"), w.current(".git/config"), w.current("l")}, protected)
	w.equal("entries in .git", strings.Count(w.tree(), ".git/"), 1)
}
