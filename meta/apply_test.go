package meta

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

func TestLane(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	body := func(p id.Path) command.Body {
		b, err := command.Encode(command.CommitCmd{
			Folder: w.folder, Origin: command.OriginEdit, Changes: fresh(put(p, command.Base{}, file("one"))),
		})
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	env := func(s id.Sequence) Envelope {
		return Envelope{Node: nodeA, Session: w.session[nodeA], Lane: w.folder, Sequence: s}
	}
	if r := w.reason(w.proposeBody(env(2), body("f2"))); r != ReasonGap {
		t.Errorf("got %q, want ReasonGap", r)
	}
	first := w.proposeBody(env(1), body("f1"))
	if first.Kind != Accepted || first.Revision != 1 {
		t.Fatalf("%+v", first)
	}
	// A retry returns the stored outcome and is not applied again.
	if again := w.proposeBody(env(1), body("f1")); again.Revision != 1 || w.head().Revision != 1 {
		t.Errorf("%+v, head %s", again, w.head().Revision)
	}
	if r := w.reason(w.proposeBody(env(1), body("other"))); r != ReasonReused {
		t.Errorf("got %q, want ReasonReused", r)
	}
	// A new session fences the old one. Sequence numbers and outcomes carry over.
	old := w.session[nodeA]
	w.start(nodeA, 77)
	e := env(2)
	e.Session = old
	if r := w.reason(w.proposeBody(e, body("f2"))); r != ReasonFenced {
		t.Errorf("got %q, want ReasonFenced", r)
	}
	if o := w.proposeBody(env(1), body("f1")); o.Revision != 1 {
		t.Errorf("unexpected outcome: %+v", o)
	}
	if o := w.proposeBody(env(2), body("f2")); o.Revision != 2 {
		t.Errorf("unexpected outcome: %+v", o)
	}
	e = env(1)
	e.Node = id.Node{99}
	if r := w.reason(w.proposeBody(e, body("x"))); r != ReasonNotMember {
		t.Errorf("got %q, want ReasonNotMember", r)
	}
	v := w.m.View()
	defer v.Close()
	if l, err := v.Lane(nodeA, w.folder); err != nil || l.Last != 2 || l.Session != w.session[nodeA] {
		t.Errorf("%+v %v", l, err)
	}
	if o, ok, err := v.Outcome(nodeA, id.Folder{}, 0); err != nil || !ok || id.Session(o.Detail) != w.session[nodeA] {
		t.Errorf("%+v %v %v", o, ok, err)
	}
}

func TestOutcomesAreTrimmed(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	for i := range 5 {
		w.must(w.do(nodeA, command.CommitCmd{
			Folder: w.folder, Origin: command.OriginEdit, Acked: id.Sequence(max(i-1, 0)),
			Changes: fresh(put(id.Path(fmt.Sprint(i)), command.Base{}, dir())),
		}))
	}
	v := w.m.View()
	defer v.Close()
	for s := id.Sequence(1); s <= 5; s++ {
		_, ok, err := v.Outcome(nodeA, w.folder, s)
		if err != nil || ok != (s > 3) {
			t.Errorf("sequence %s: stored %v, %v", s, ok, err)
		}
	}
	b, _ := command.Encode(command.CommitCmd{
		Folder: w.folder, Origin: command.OriginEdit, Changes: fresh(put("0", command.Base{}, dir())),
	})
	if r := w.reason(w.proposeBody(Envelope{nodeA, w.session[nodeA], w.folder, 1}, b)); r != ReasonForgotten {
		t.Errorf("got %q, want ReasonForgotten", r)
	}
}

// bigCommit returns a commit of n files that compresses poorly, so that it needs several parts.
func bigCommit(f id.Folder, n int) command.CommitCmd {
	c := command.CommitCmd{Folder: f, Origin: command.OriginEdit}
	for i := range n {
		e := file("x")
		e.Hash, e.Manifest = sha256.Sum256(fmt.Append(nil, i)), sha256.Sum256(fmt.Append(nil, "m", i))
		c.Changes = append(c.Changes, fresh(put(id.Path(fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, "p", i)))), command.Base{}, e))...)
	}
	return c
}

func TestMultipartProposal(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	b, err := command.Encode(bigCommit(w.folder, 8000))
	if err != nil {
		t.Fatal(err)
	}
	if len(b.Parts) < 3 {
		t.Fatalf("test setup: body has %d parts, want at least 3", len(b.Parts))
	}
	env := w.next(nodeA, w.folder)
	es, err := LogEntries(env, b, w.now)
	if err != nil {
		t.Fatal(err)
	}
	apply := func(i int) {
		t.Helper()
		if len(es[i]) > MaxEntry {
			t.Fatalf("entry of %d bytes exceeds MaxEntry", len(es[i]))
		}
		w.index++
		if err := w.m.Apply(w.index, es[i]); err != nil {
			t.Fatal(err)
		}
	}
	// The leader fails after two parts. Two interleaved retries then resend all parts.
	apply(0)
	apply(1)
	apply(0)
	apply(0)
	apply(1)
	for i := 2; i < len(es)-1; i++ {
		apply(i)
		apply(i)
	}
	if w.head().Revision != 0 {
		t.Fatal("applied before its last part")
	}
	apply(len(es) - 1)
	apply(0)
	if h := w.head(); h.Revision != 1 {
		t.Fatalf("head = %s, want 1", h.Revision)
	}
	v := w.m.View()
	defer v.Close()
	if tot, err := v.In(w.folder).Totals(); err != nil || tot.Files != 8000 {
		t.Fatalf("%+v %v", tot, err)
	}
	n := 0
	if err := (reader{w.db}).prefix([]byte{keyPart}, func(_, _ []byte) error { n++; return nil }); err != nil || n != 0 {
		t.Errorf("%d parts left, %v", n, err)
	}
	w.checkInvariants()
}

// The parts of an abandoned proposal must not affect the next one.
func TestPartsAbandoned(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	b, err := command.Encode(bigCommit(w.folder, 8000))
	if err != nil {
		t.Fatal(err)
	}
	es, err := LogEntries(Envelope{nodeA, w.session[nodeA], w.folder, 1}, b, w.now)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range es[:2] {
		w.index++
		if err := w.m.Apply(w.index, e); err != nil {
			t.Fatal(err)
		}
	}
	w.start(nodeA, 50)
	o := w.commit(nodeA, put("f", command.Base{}, file("one")))
	if o.Kind != Accepted {
		t.Fatalf("got %+v, want Accepted", o)
	}
	w.wantTree("f: one")
}

// A new session cannot complete a body that an earlier session started. It must resend all
// parts.
func TestPartsOfAnEndedSession(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	b, err := command.Encode(bigCommit(w.folder, 8000))
	if err != nil {
		t.Fatal(err)
	}
	send := func(parts func(all [][]byte) [][]byte) {
		t.Helper()
		es, err := LogEntries(Envelope{nodeA, w.session[nodeA], w.folder, 1}, b, w.now)
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range parts(es) {
			w.index++
			if err := w.m.Apply(w.index, e); err != nil {
				t.Fatal(err)
			}
		}
	}
	send(func(all [][]byte) [][]byte { return all[:2] })
	w.start(nodeA, 50)
	send(func(all [][]byte) [][]byte { return all[2:] })
	if h := w.head(); h.Revision != 0 {
		t.Fatalf("applied with the parts of two sessions: head %s", h.Revision)
	}
	send(func(all [][]byte) [][]byte { return all })
	if h := w.head(); h.Revision != 1 {
		t.Fatalf("head = %s, want 1", h.Revision)
	}
	if err := (reader{w.db}).prefix([]byte{keyPart}, func(k, _ []byte) error { return fmt.Errorf("part %x is left", k) }); err != nil {
		t.Error(err)
	}
}

func TestRefusedChanges(t *testing.T) {
	t.Parallel()
	long := file("x")
	long.Size = -1
	for name, c := range map[string]op{
		"reserved": put(".Lockstep/x", command.Base{}, file("one")),
		"dots":     put("a/../b", command.Base{}, file("one")),
		"empty":    put("", command.Base{}, file("one")),
		"kind":     put("a", command.Base{}, entry.Entry{Kind: 9}),
		"size":     put("a", command.Base{}, long),
		"link":     put("a", command.Base{}, link("")),
	} {
		w := newWorld(t)
		o := w.do(nodeA, command.CommitCmd{
			Folder: w.folder, Origin: command.OriginEdit, Changes: fresh(put("ok", command.Base{}, dir()), c),
		})
		if o.Kind != Refused || w.head().Revision != 0 {
			t.Errorf("%s: %+v", name, o)
		}
		// A refusal does not block the lane.
		if o := w.commit(nodeA, put("ok", command.Base{}, dir())); o.Kind != Accepted {
			t.Errorf("%s: %+v", name, o)
		}
	}
}

// A delayed duplicate of an old Session command must not fence the current session.
func TestDelayedSession(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	for s := range byte(3) {
		w.start(nodeB, 100+s)
	}
	for s := range byte(2) {
		if out := w.propose(Envelope{Node: nodeB, Session: id.Session{100 + s}}, command.Session{}); w.reason(out) != ReasonFenced {
			t.Errorf("old session %d: got %+v, want ReasonFenced", s, out)
		}
	}
	w.must(w.propose(Envelope{
		Node: nodeB, Session: w.session[nodeB],
	}, command.Session{})) // retrying the current session is allowed
	w.commit(nodeB, put("a", command.Base{}, file("one")))
	w.wantTree("a: one")
	w.checkInvariants()
}

// A commit with OriginForget follows the same conflict rules as a delete, and its header
// records the origin. Unknown origins are refused.
func TestForgetIsADeletion(t *testing.T) {
	w := newWorld(t)
	w.commit(nodeA, put("d", command.Base{}, dir()), put("d/f", command.Base{}, file("1")), put("d/g", command.Base{}, file("1")))
	seen := w.head()
	w.commit(nodeB, put("d/g", seen, file("2")))
	out := w.must(w.do(nodeA, command.CommitCmd{
		Folder: w.folder, Origin: command.OriginForget, Changes: w.changes(del("d", seen)),
	}))
	if got := w.tree(); strings.Contains(got, "d/f") || !strings.Contains(got, "d/g") {
		t.Errorf("want only the concurrently edited d/g to remain:\n%s", got)
	}
	v := w.m.View()
	defer v.Close()
	c, ok, err := v.In(w.folder).Commit(out.Revision)
	if err != nil || !ok || c.Origin != command.OriginForget || c.Origin.String() != "forget" {
		t.Errorf("Commit() = %+v, %v, %v; want OriginForget", c, ok, err)
	}
	if out := w.do(nodeA, command.CommitCmd{Folder: w.folder, Origin: command.OriginTransaction + 1}); out.Kind != Refused {
		t.Errorf("unknown origin: got %+v, want Refused", out)
	}
}
