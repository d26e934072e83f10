package e2e

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/testutil/harness"
	"github.com/lockstep-sync/lockstep/meta"
)

// maxChanges returns as many copies of a change as fit in one commit. Their paths are
// zero-padded numbers in dir, starting at from.
func heaviest(dir string, length, from int, like meta.Change) (all []meta.Change) {
	for weight := 0; ; {
		like.Path = id.Path(fmt.Sprintf("%s/%0*d", dir, length, from+len(all)))
		if weight += like.Weight(); weight > meta.MaxWeight {
			return all
		}
		all = append(all, like)
	}
}

// nextCommit encodes changes as the attacker's next proposal. It does not acknowledge earlier
// outcomes.
func (e *evil) next(changes []meta.Change) []byte {
	e.t.Helper()
	return e.nextOf(meta.CommitCmd{Folder: e.folder, Origin: meta.OriginEdit, Changes: changes})
}

// nextProposal is like nextCommit but takes any folder command.
func (e *evil) nextOf(c meta.Command) []byte {
	e.t.Helper()
	body, err := meta.EncodeCommand(c)
	must(e.t, err)
	e.seq++
	return append(e.envelope(e.folder, e.seq), body.Marshal()...)
}

// These msgpack keys identify the response to an applied proposal and to a rejected one.
const answered, reason = "\xa8sequence", "\xa6reason"

// proposeUntil resends a proposal until the response contains want, since applying it may
// outlast a request.
func (e *evil) insist(ctx context.Context, proposal []byte, words string) {
	e.t.Helper()
	cl := e.client()
	cl.Timeout = 2 * time.Minute
	defer cl.CloseIdleConnections()
	must(e.t, harness.Until(ctx, "the expected response", func() error {
		if got := e.post(cl, "/v1/propose", proposal); !strings.Contains(got, words) || words != reason && strings.Contains(got, reason) {
			return fmt.Errorf("%.300q", got)
		}
		return nil
	}))
}

// Maximum-size commits, even if they conflict on every path and are replayed, neither exhaust
// memory nor stop syncing. Larger commits are rejected.
func TestHostileLargest(t *testing.T) {
	long(t)
	file := meta.Change{Op: meta.OpPut, Mask: meta.FieldsAll, Entry: meta.Entry{Kind: meta.File, Mode: 0o644, Content: id.Sum(nil)}}
	link := meta.Change{Op: meta.OpPut, Mask: meta.FieldsAll, Entry: meta.Entry{Kind: meta.Symlink, Target: "x"}}
	clash := []meta.Change{file, link, {Op: meta.OpDelete}}
	deep := "f" + strings.Repeat("/"+strings.Repeat("d", 250), 14)
	for _, shape := range []struct {
		name, dir       string
		length, commits int
		rounds          []meta.Change // each sent by a new member, so that it conflicts with the earlier ones
	}{
		{"short names", "f", 6, 1, clash},
		{"long names", "f", 200, 1, clash},
		{"names that collide when truncated", "f", 250, 1, clash},
		{"long paths", deep, 6, 1, clash},
		{"240,000 files", "f", 6, 4, clash[:2]},
	} {
		t.Run(shape.name, func(t *testing.T) {
			ctx := within(t, 20*time.Minute)
			c := shared(t, ctx, 2, direct)
			a, b := c.Nodes[0], c.Nodes[1]
			writeFile(t, a, "x", []byte("1"))
			everywhere(t, ctx, c, a)
			pids := [2]int{a.PID(), b.PID()}
			check := func(after string) {
				t.Helper()
				t.Log(after)
				for i, n := range c.Nodes {
					unharmed(t, n, pids[i])
				}
			}
			e := admitted(t, ctx, a)
			e.propose(meta.Session{})
			e.insist(ctx, e.next(append(heaviest(shape.dir, shape.length, 0, link), heaviest(shape.dir, shape.length, 0, file)[0])), "too large")
			e.seq--
			var last []byte
			for _, like := range shape.rounds {
				n := 0
				for range shape.commits {
					changes := heaviest(shape.dir, shape.length, n, like)
					last, n = e.next(changes), n+len(changes)
					e.insist(ctx, last, answered)
				}
				check(fmt.Sprintf("%d changes", n))
				e = admitted(t, ctx, a)
				e.propose(meta.Session{})
			}
			last = e.next(heaviest(shape.dir, shape.length, 0, meta.Change{Op: meta.OpDelete}))
			for range 30 {
				e.insist(ctx, last, answered)
			}
			check("repeated")
			cross(t, ctx, a, b, 10)
			settled(t, ctx, c)
			check("synced")
			must(t, b.Kill())
			must(t, b.Start(ctx))
			pids[1] = b.PID()
			settled(t, ctx, c)
			check("restarted")
		})
	}
}

// Small proposals that expand greatly inside the state machine must not exhaust memory.
func TestHostileAmplified(t *testing.T) {
	long(t)
	link := meta.Change{Op: meta.OpPut, Mask: meta.FieldsAll, Entry: meta.Entry{Kind: meta.Symlink, Target: "x"}}
	gone := meta.Change{Op: meta.OpDelete}
	at := func(c meta.Change, p string) meta.Change { c.Path = id.Path(p); return c }
	stays := meta.Change{Op: meta.OpMove, From: "x", Path: "x"}
	far := id.Path("g" + strings.Repeat("/"+strings.Repeat("d", 250), 15))
	// unacknowledged creates maximum-size outcomes and returns changes that depend on all of
	// them.
	unheard := func(ctx context.Context, e *evil) (built []meta.Change) {
		for i := range 30 {
			e.insist(ctx, e.next(heaviest("none", 6, 0, gone)), answered)
			built = append(built, at(link, fmt.Sprint("own", i)))
			built[i].Base.Own = id.Sequence(e.seq)
		}
		return append(built, at(link, "new/link"), stays)
	}
	for name, attack := range map[string]func(context.Context, *evil){
		"outcomes that are never acknowledged": func(ctx context.Context, e *evil) {
			e.insist(ctx, e.next(unheard(ctx, e)), answered)
		},
		"directory deleted repeatedly": func(ctx context.Context, e *evil) {
			e.insist(ctx, e.next(append(unheard(ctx, e), slices.Repeat([]meta.Change{at(gone, "d")}, 60_000)...)), answered)
		},
		"directory moved back and forth": func(ctx context.Context, e *evil) {
			e.insist(ctx, e.next(slices.Repeat([]meta.Change{{Op: meta.OpMove, From: "d", Path: "e"}, {Op: meta.OpMove, From: "e", Path: "d"}}, 30_000)), answered)
		},
		"deep paths": func(ctx context.Context, e *evil) {
			var all []meta.Change
			for i := range 1300 {
				all = append(all, at(link, fmt.Sprint(i, strings.Repeat("/a", 2000))))
			}
			e.insist(ctx, e.next(all), "too large")
			e.seq--
			e.insist(ctx, e.next(all[:3]), answered)
		},
		"short names that become long": func(ctx context.Context, e *evil) {
			notOwn := meta.CommitCmd{Folder: e.folder, Origin: meta.OriginRollback, Changes: heaviest("d", 6, 0, link)}
			e.insist(ctx, e.nextOf(notOwn), answered)
			e.insist(ctx, e.next([]meta.Change{{Op: meta.OpMove, From: "d", Path: far}}), reason)
		},
		"own files moved to a long name": func(ctx context.Context, e *evil) {
			e.insist(ctx, e.next(heaviest("f", 6, 0, link)), answered)
			e.insist(ctx, e.next([]meta.Change{{Op: meta.OpMove, From: "f", Path: far}}), answered)
		},
		"giant names": func(ctx context.Context, e *evil) {
			for range 10 {
				e.insist(ctx, e.nextOf(meta.TagCmd{Folder: e.folder, Name: strings.Repeat("\x00", meta.MaxCommand-100)}), reason)
			}
			e.insist(ctx, e.next([]meta.Change{at(link, "new/link")}), answered)
		},
	} {
		t.Run(name, func(t *testing.T) {
			ctx := within(t, 20*time.Minute)
			c := shared(t, ctx, 2, direct)
			a, b := c.Nodes[0], c.Nodes[1]
			writeFile(t, a, "x", []byte("1"))
			for i := range 100 {
				writeFile(t, a, fmt.Sprint("d/", i), []byte("1"))
			}
			everywhere(t, ctx, c, a)
			pids := [2]int{a.PID(), b.PID()}
			e := admitted(t, ctx, a)
			e.propose(meta.Session{})
			attack(ctx, e)
			cross(t, ctx, a, b, 10)
			settled(t, ctx, c)
			for i, n := range c.Nodes {
				unharmed(t, n, pids[i])
			}
		})
	}
}
