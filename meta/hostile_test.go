package meta

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/filetime"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// hostile generates commands that are correctly encoded but otherwise arbitrary.
type hostile struct {
	w    *world
	left []byte // unconsumed random input
}

func (h *hostile) byte() byte {
	if len(h.left) == 0 {
		return 0
	}
	b := h.left[0]
	h.left = h.left[1:]
	return b
}

func pick[T any](h *hostile, from []T) T { return from[int(h.byte())%len(from)] }

// hostilePaths starts with nine valid paths. They are chosen most often, so that commands get
// past validation.
var hostilePaths = []id.Path{
	"a", "b", "a/a", "a/b", "b/a", "a/a/a", "A", "a (conflict a r1)", "b/c",
	"", "/", "/etc/passwd", "..", "../x", "a/../../x", "a//b", "a/", "./a", "a\x00b", ".lockstep/folder", ".LockStep", ".lockstep",
	id.Path(strings.Repeat("n", 255)), id.Path(strings.Repeat("n", 256)), id.Path(strings.Repeat("d/", 2048)), id.Path(strings.Repeat("d/", 2047) + "d"), "\xff\xfe",
}

func (h *hostile) path() id.Path {
	if n := h.byte(); n < 240 {
		return hostilePaths[n%9]
	}
	return pick(h, hostilePaths)
}

func (h *hostile) base() command.Base {
	switch n := h.byte(); n % 6 {
	case 0:
		return command.Base{}
	case 2:
		return command.Base{Revision: id.Revision(n), Hash: [8]byte{n}}
	case 3:
		return command.Base{Revision: ^id.Revision(0), Hash: [8]byte{n}}
	case 4:
		return h.w.head()
	}
	if r := h.w.head().Revision; r > 0 {
		return h.w.at(1 + id.Revision(h.byte())%r)
	}
	return command.Base{}
}

func (h *hostile) entry() entry.Entry {
	switch n := h.byte(); n % 32 {
	case 7:
		return entry.Entry{Kind: entry.Kind(h.byte()), Content: entry.Content{Size: 1}}
	case 0, 1, 2, 3, 4, 8, 9, 10, 11, 12, 13, 14:
		return file(pick(h, []string{"one", "two", "x"}))
	case 5:
		return link(pick(h, []string{"x", "/etc/passwd", "../..", "", "\x00", strings.Repeat("l", 5000)}))
	case 6:
		return entry.Entry{
			Kind:       entry.File,
			Content:    entry.Content{Size: pick(h, []int64{-1, 1 << 60, 1<<63 - 1}), Hash: id.Digest{n}, Manifest: id.Digest{1}, Target: "t"},
			Attributes: entry.Attributes{Mode: ^uint32(0), ModTime: filetime.Unix(0, -1<<63)},
		}
	}
	return dir()
}

func (h *hostile) command() command.Command {
	f := h.w.folder
	switch n := h.byte(); n % 16 {
	case 0:
		b := h.base()
		return command.RollbackCmd{
			Folder: f, Path: h.path(), Target: b.Revision, TargetHash: b.Hash,
			Undelete: []id.Path{h.path(), h.path()}[:h.byte()%3], Reopen: true,
		}
	case 6:
		return command.PruneCmd{
			Folder: f, Drop: []command.RevisionRange{{First: h.base().Revision, Last: h.base().Revision}},
			DeferSweep: n&64 != 0, SweepUntil: Position{Revision: h.base().Revision},
		}
	case 7:
		return command.FolderCmd{
			Op: command.FolderSet, ID: f,
			Options: map[string]string{optionConflicts: pick(h, []string{"copy", "history"})},
		}
	case 1:
		b := h.base()
		return command.RollbackCmd{
			Folder: f, Target: b.Revision, TargetHash: b.Hash, Message: strings.Repeat("m", int(n)<<8),
		}
	case 2, 3:
		return command.ResolveCmd{
			Folder: f, Conflict: uint64(h.byte() % 8), Keep: command.Keep(h.byte() % 7), Seen: h.base(),
			Entry: h.entry(),
		}
	case 8:
		return command.PurgeCmd{
			Folder: f, Path: h.path(), Versions: []Position{{Revision: h.base().Revision, ID: entry.ID{h.byte() % 4}}},
		}
	case 4:
		return command.TagCmd{
			Folder: f, Name: pick(h, []string{"t", "", "../t"}), Revision: h.base().Revision, Remove: n&64 != 0,
		}
	}
	c := command.CommitCmd{Folder: f, Origin: command.OriginEdit, Acked: id.Sequence(h.base().Revision)}
	if h.byte() > 200 {
		c.Origin = command.Origin(h.byte())
	}
	v := h.w.m.View()
	defer v.Close()
	t := v.In(f).Entries()
	ids := []entry.ID{{1}, {2}, {3}, {h.byte(), 1}, {h.byte(), 2}}
	for _, e := range t.ChangedSince(0) {
		ids = append(ids, e)
	}
	for range 1 + h.byte()%3 {
		i := pick(h, ids)
		head := t.Head(i).Entry
		at := entry.Location{Parent: pick(h, []entry.ID{entry.Root, pick(h, ids)}), Name: h.path().Base()}
		values := []entry.Entry{head, {}, head.At(at), h.entry().At(at), h.entry().At(cmp.Or(head.Location, at))}
		c.Changes = append(c.Changes, entry.Change{
			ID: i, Version: entry.VersionID{h.byte() % 8, 1}, Base: entry.VersionID{h.byte() % 8, 1},
			Old: pick(h, []entry.Entry{head, pick(h, values)}), New: pick(h, values[1:]),
		})
	}
	return c
}

// FuzzHostileMember checks that arbitrary commands are either applied or refused, and leave a
// valid tree. An apply error would stop every node in the cluster.
func FuzzHostileMember(f *testing.F) {
	f.Add([]byte("\x05\x04\x00\x02\x00\x00\x00\x00\x00\x03\x00\x00"))
	f.Add([]byte(strings.Repeat("\x05\x00\x02\x04\x00\x01\x02\x00\x09", 20)))
	f.Add([]byte(strings.Repeat("\x15\x04\x05\x02\x03\x01\x00\x04\x02\x01\x03\x05\x00", 20)))
	f.Fuzz(hostileHistory)
}

func hostileHistory(t *testing.T, b []byte) {
	w := newWorld(t)
	h := &hostile{w: w, left: b[:min(len(b), 4<<10)]}
	for len(h.left) > 0 {
		w.do(pick(h, []id.Node{nodeA, nodeB, nodeC}), h.command())
	}
	w.equal("tree", w.entries(w.head().Revision), w.checkInvariants().flat(""))
}

// TestHostileMember runs the body of FuzzHostileMember on pseudo-random input. LOCKSTEP_CASES
// sets the number of runs.
func TestHostileMember(t *testing.T) {
	t.Parallel()
	cases, _ := strconv.Atoi(os.Getenv("LOCKSTEP_CASES"))
	for seed := range cmp.Or(cases, testutil.Scale(20, 100)) {
		b := make([]byte, 4<<10)
		r := rand.New(rand.NewPCG(uint64(seed), 1))
		for i := range b {
			b[i] = byte(r.Uint32())
		}
		if !t.Run(fmt.Sprint(seed), func(t *testing.T) { hostileHistory(t, b) }) {
			return
		}
	}
}

// Invalid and oversized commands are refused, and replayed proposals have no effect.
func TestInvalidCommandsAreRefused(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	long := strings.Repeat("x", 1<<16)
	options := make(map[string]string)
	for i := range 100 {
		options[strings.Repeat("o", i+1)] = "v"
	}
	for _, c := range []command.Command{
		command.FolderCmd{Op: command.FolderCreate, ID: id.Folder{9}, Name: "../up"},
		command.FolderCmd{Op: command.FolderCreate, ID: id.Folder{9}, Name: "many", Options: options},
		command.FolderCmd{Op: command.FolderSet, ID: w.folder, Options: map[string]string{"k": long}},
		command.FolderCmd{Op: 77, ID: w.folder},
		command.NodeCmd{
			Op: command.NodeAdmit, Record: command.NodeRecord{ID: id.Node{7}, Name: "x"}, Invite: id.Digest{7},
		},
		command.NodeCmd{
			Op: command.NodeAdmit, Record: command.NodeRecord{ID: id.Node{7}, Name: "x"}, Invite: id.Digest{1},
		}, // already used by node b
		command.NodeCmd{Op: command.NodeUpdate, Record: command.NodeRecord{ID: nodeA, Address: long}},
		command.NodeCmd{Op: command.NodeUpdate, Record: command.NodeRecord{ID: nodeA, Name: "A/../b"}},
		command.NodeCmd{Op: command.NodeRemove, Record: command.NodeRecord{ID: id.Node{7}}},
		command.InviteCmd{Op: command.InviteAdd, Hash: id.Digest{1}, Expires: time.Unix(1<<40, 0)},
		command.InviteCmd{Op: command.InviteAdd, Hash: id.Digest{8}, Role: 99},
		command.TagCmd{Folder: w.folder, Name: "t", Revision: 1 << 60},
		command.PruneCmd{Folder: w.folder, Drop: []command.RevisionRange{{First: 0, Last: 1 << 63}}, Policy: long},
		command.CommitCmd{Folder: id.Folder{8}, Origin: command.OriginEdit},
		command.CommitCmd{Folder: w.folder, Origin: command.OriginEdit, Message: long},
	} {
		if o := w.do(nodeB, c); o.Kind != Refused {
			t.Errorf("%T %.200v: %+v", c, c, o)
		}
	}
	// Repeat a committed proposal, first with the same body and then with a different one.
	env := w.next(nodeB, w.folder)
	first, err := command.Encode(command.CommitCmd{
		Folder: w.folder, Origin: command.OriginEdit, Changes: fresh(put("f", command.Base{}, file("one"))),
	})
	if err != nil {
		t.Fatal(err)
	}
	original := w.must(w.proposeBody(env, first))
	if again := w.proposeBody(env, first); again.Revision != original.Revision || again.Hash != original.Hash {
		t.Errorf("retry: got %+v, want %+v", again, original)
	}
	if o := w.propose(env, command.RollbackCmd{Folder: w.folder}); o.Reason != ReasonReused {
		t.Errorf("different body: got %+v, want ReasonReused", o)
	}
	env.Sequence += 5
	if o := w.proposeBody(env, first); o.Reason != ReasonGap {
		t.Errorf("sequence gap: got %+v, want ReasonGap", o)
	}
	w.wantTree("f: one")
}
