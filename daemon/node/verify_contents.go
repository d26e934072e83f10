package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"math"
	"slices"
	"strings"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/fetch"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/peers"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// maxSeen bounds the contents, or the chunks, that are remembered so as not to be looked at again.
const maxSeen = 1 << 17

// contents looks for what the versions of one folder name. Whoever joins receives what a folder is, not
// what it was: so much of an old version may be on other members alone, which is no problem.
type contents struct {
	v       *verification
	f       meta.Folder
	view    *meta.View
	spared  bool // this node keeps the folder thin, or has
	seen    map[id.Digest]bool
	batch   []lackedPiece
	authors map[id.Node]*meta.NodeRecord // nil: no member any more
	where   map[id.Node]int              // versions of which something is only there
	offline map[id.Node]int              // that an offline member has made
	missed  []lackedHere
	mute    map[id.Node]bool // who has failed to answer is not waited for again
	fetch   chunks.Fetch     // nil: manifests that are not here are not brought
	givenUp id.Path          // of the first version that was
}

// lacking is a version that is not whole here.
type lacking struct {
	file chunks.File
	path id.Path
	rev  id.Revision
	by   id.Node // who made it
	own  bool    // this node did: it had all of it when it was committed

	at       id.Node          // who has one of its pieces
	answered map[id.Node]bool // nil, or who has answered for a piece that none of them has
}

// lackedPiece is an object that it names and that is not here.
type lackedPiece struct {
	peers.Want
	of   *lacking
	last bool
}

// lackedHere is one that should be here.
type lackedHere struct {
	*lacking
	from string // who has it, "" if nobody that is online does
}

func newContents(v *verification, view *meta.View, f meta.Folder) (*contents, error) {
	spared, err := mayLack(view, f, v.n.self)
	return &contents{
		v: v, f: f, view: view, spared: spared, seen: make(map[id.Digest]bool), authors: make(map[id.Node]*meta.NodeRecord),
		where: make(map[id.Node]int), offline: make(map[id.Node]int), mute: make(map[id.Node]bool),
	}, err
}

func (v *verification) contents(ctx context.Context, f meta.Folder) (err error) {
	if f.Removed || v.n.folders.Engine(f.ID) == nil {
		return nil
	}
	view := v.n.machine.View()
	defer func() { err = errors.Join(err, view.Close()) }()
	c, err := newContents(v, view, f)
	if err != nil {
		return err
	}
	head, err := view.Head(f.ID)
	if err != nil {
		return err
	}
	err = view.Versions(f.ID, "", head.Revision, 1, func(x meta.Version) error {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		return c.version(ctx, x)
	})
	if err == nil {
		err = c.ask(ctx)
	}
	if err == nil {
		err = c.bringBack(ctx)
	}
	c.tellWhere()
	return err
}

// restorable refuses a rollback that would bring back a version which was given up: no disk could hold the
// head after it. What a member that is off may have is waited for, as any content is.
func (n *Node) restorable(ctx context.Context, view *meta.View, f meta.Folder, p id.Path, target, head id.Revision) error {
	if !everLossy(f) {
		return nil
	}
	c, err := newContents(&verification{n: n, most: math.MaxInt}, view, f)
	if err != nil {
		return err
	}
	c.fetch = c.pullNodes // who has given a version up still has its manifest
	err = view.Compare(f.ID, p, target, head, func(then, now meta.Version) error {
		if then.Entry.Content == now.Entry.Content {
			return ctx.Err()
		}
		then.Lost = meta.Entry{} // no rollback brings that
		return cmp.Or(ctx.Err(), c.version(ctx, then))
	})
	if err == nil {
		err = c.ask(ctx)
	}
	if err != nil {
		return err
	}
	count := c.v.res.GivenUp
	for _, l := range c.missed { // one that was renamed has another author than who gave it up
		if l.from == "" {
			count, c.givenUp = count+1, cmp.Or(c.givenUp, l.path)
		}
	}
	if count == 0 {
		return nil
	}
	what := shown(c.givenUp)
	if count > 1 {
		what += fmt.Sprintf(" and %d more", count-1)
	}
	return control.Errorf(control.CodeFailed, "roll back %s: nobody has the bytes of %s at revision %d, which history=thin --accept-loss can bring about; nothing was rolled back",
		shown(p), what, target).WithHint("roll back the other paths one by one, or take what there is with `lockstep restore`")
}

// version looks at one version.
func (c *contents) version(ctx context.Context, x meta.Version) error {
	c.v.res.Versions++
	e := x.Entry
	if x.Lost.Kind != meta.Absent {
		e = x.Lost // what lost a conflict without a copy
	}
	if e.Kind != meta.File || e.Size == 0 || !c.first(e.Content) {
		return nil
	}
	var l *lacking
	for w, err := range c.missing(ctx, folder.FileOf(e), c.v.only != nil) {
		if err == nil && l == nil {
			l, err = c.lacks(x, e)
		}
		if err == nil && len(c.batch) == peers.MaxBatch {
			err = c.ask(ctx)
		}
		if err != nil || l == nil {
			return err
		}
		c.batch = append(c.batch, lackedPiece{Want: w, of: l})
	}
	if l != nil {
		c.batch[len(c.batch)-1].last = true
	}
	return nil
}

// pullNodes brings manifest nodes as far as somebody gives them: chunks.Fetch.
func (c *contents) pullNodes(ctx context.Context, ids []id.Digest) error {
	return fetch.PullNodes(ctx, c.v.n.chunks, c.v.n.peers, c.f.ID, nil, ids)
}

// missing lists the objects of a file that are not here, up to the first manifest node among them. read is for
// one folder alone: its packs are not read as such, so all that it names is.
func (c *contents) missing(ctx context.Context, f chunks.File, read bool) iter.Seq2[peers.Want, error] {
	return func(yield func(peers.Want, error) bool) {
		var buf []byte
		for p, err := range c.v.n.chunks.Assemble(ctx, f, c.fetch) {
			if err == nil && read && (p.ID == f.Content || c.first(p.ID)) { // a file of one chunk has its name, which version has noted
				if buf, err = c.v.n.chunks.Get(ctx, p.ID, chunks.Chunk, buf); err == nil {
					p.Local, err = true, c.v.pace(ctx, int64(p.Len))
				}
			}
			w := peers.Want{Kind: chunks.Chunk, ID: p.ID, Len: p.Len}
			if missing, ok := errors.AsType[*chunks.MissingError](err); ok {
				w.Kind, w.ID, p.Local, err = missing.Kind, missing.ID, false, nil
			}
			if (err != nil || !p.Local) && !yield(w, err) {
				return
			}
		}
	}
}

// first reports whether something is looked at for the first time, as far as is remembered.
func (c *contents) first(d id.Digest) bool {
	if c.seen[d] {
		return false
	}
	if len(c.seen) >= maxSeen {
		clear(c.seen)
	}
	c.seen[d] = true
	return true
}

// lacks describes a version that is not whole here; nil if nobody has made it.
func (c *contents) lacks(x meta.Version, e meta.Entry) (*lacking, error) {
	made, ok, err := c.view.Commit(c.f.ID, x.Revision)
	if err != nil || !ok {
		return nil, err
	}
	own, err := c.view.Same(c.v.n.self, made.Node)
	// What came by a move, or with a rollback, need not have been here, nor what was left to others.
	own = own && made.Origin == meta.OriginEdit && x.From == "" && !c.spared
	return &lacking{file: folder.FileOf(e), path: x.Path, rev: x.Revision, by: made.Node, own: own}, err
}

// ask finds out who has what is not here.
func (c *contents) ask(ctx context.Context) error {
	batch := c.batch
	c.batch = nil
	if len(batch) == 0 {
		return nil
	}
	want := make([]peers.Want, len(batch))
	for i, l := range batch {
		want[i] = l.Want
	}
	at, answered := make([]id.Node, len(batch)), make(map[id.Node]bool)
	for _, m := range c.v.n.members.Records() {
		if m.ID == c.v.n.self || !c.v.n.peers.Online(m.ID) || c.mute[m.ID] {
			continue
		}
		has, err := c.v.n.peers.Has(ctx, m.ID, want)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err != nil {
			c.v.n.log.Warn("ask a member what it has", "node", m.Name, "error", err)
			c.mute[m.ID] = true
			continue
		}
		answered[m.ID] = true
		for i := range has {
			if has[i] && at[i].IsZero() {
				at[i] = m.ID
			}
		}
	}
	for i, p := range batch {
		l := p.of
		l.at = cmp.Or(l.at, at[i])
		if at[i].IsZero() {
			l.answered = answered
		}
		if !p.last {
			continue
		}
		if err := c.judge(l); err != nil {
			return err
		}
		if len(c.missed) >= cmp.Or(c.v.most, maxLost) {
			if err := c.bringBack(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

// judge says whether it is a problem that a version is not whole here, once all its pieces were asked for.
func (c *contents) judge(l *lacking) error {
	at, answered := l.at, l.answered
	if answered != nil {
		at = id.Node{}
	}
	switch {
	case l.own && !at.IsZero():
		c.missed = append(c.missed, lackedHere{l, c.v.n.members.Name(at)})
	case !at.IsZero():
		c.where[at]++
		return nil
	case !l.own:
		by, err := c.author(l.by)
		if err != nil {
			return err
		}
		if by != nil && by.ID != c.v.n.self && !answered[by.ID] {
			c.offline[by.ID]++
			return nil
		}
		if m, ok := c.silent(answered); ok && everThin(c.f) { // it may keep what its author has dropped
			c.offline[m]++
			return nil
		}
		if lost, err := mayLose(c.view, c.f, l.by); lost || err != nil {
			c.v.res.GivenUp++
			c.givenUp = cmp.Or(c.givenUp, l.path)
			return err // as its user has accepted
		}
		fallthrough
	default:
		c.missed = append(c.missed, lackedHere{lacking: l})
	}
	return nil
}

// silent returns a member that has not answered.
func (c *contents) silent(answered map[id.Node]bool) (id.Node, bool) {
	for _, m := range c.v.n.members.Records() {
		if m.ID != c.v.n.self && !answered[m.ID] {
			return m.ID, true
		}
	}
	return id.Node{}, false
}

// author returns the member that a commit's node is, nil if it is none any more.
func (c *contents) author(n id.Node) (*meta.NodeRecord, error) {
	if r, ok := c.authors[n]; ok {
		return r, nil
	}
	for _, m := range c.v.n.members.Records() {
		same, err := c.view.Same(m.ID, n)
		if err != nil {
			return nil, err
		}
		if same {
			c.authors[n] = &m
			return &m, nil
		}
	}
	c.authors[n] = nil
	return nil, nil
}

// bringBack has what should be here sought: in the packs, for the index may not know it, in the files,
// and on the other members. The rest is looked for again by itself, whenever somebody comes.
func (c *contents) bringBack(ctx context.Context) error {
	missed := c.missed
	c.missed = nil
	if len(missed) == 0 {
		return nil
	}
	sought := make(map[id.Digest]bool)
	for again := true; again; {
		var err error
		if again, err = c.seek(ctx, missed, sought); err != nil {
			return err
		}
	}
	for _, l := range missed {
		p := control.VerifyProblem{Part: control.PartContent, Folder: c.f.Name, Revision: uint64(l.rev), Message: "its content is not whole here"}
		p.Path, p.PathB64 = control.EncodePath(string(l.path))
		p.Mended = c.v.repair
		for range c.missing(ctx, l.file, false) {
			p.Mended = false
			break
		}
		switch {
		case p.Mended:
			p.Note = "it is back"
		case l.from != "":
			p.Note = l.from + " has it: it is being brought back"
		default:
			p.Note = "nobody has it" + c.v.n.asked()
		}
		if err := c.v.problem(p); err != nil {
			return err
		}
	}
	return nil
}

// seek notes the pieces of versions as lost and, for a repair, looks for them, each once. again: some were, and a
// manifest among them may name more.
func (c *contents) seek(ctx context.Context, missed []lackedHere, sought map[id.Digest]bool) (again bool, err error) {
	if c.v.repair {
		c.fetch = c.pullNodes
		defer func() { c.fetch = nil }()
	}
	var lost []chunks.Lost
	gone := make(map[id.Digest]bool)
	for _, l := range missed {
		for w, err := range c.missing(ctx, l.file, false) {
			if err != nil {
				return false, err
			}
			if len(lost) == maxLost {
				break
			}
			if !sought[w.ID] {
				sought[w.ID], gone[w.ID], lost = true, true, append(lost, chunks.Lost{Kind: w.Kind, ID: w.ID, Len: w.Len})
			}
		}
	}
	s := c.v.n.chunks
	if len(lost) == 0 || !c.v.repair {
		return false, errors.Join(s.Miss(lost), s.Sync(ctx)) // the manifests
	}
	c.v.say("look for lost pieces in the packs")
	if _, err := s.Find(ctx, func(_ chunks.Kind, d id.Digest) bool { return gone[d] }, c.v.pace); err != nil {
		return false, err
	}
	if err := s.Miss(lost); err != nil {
		return false, err
	}
	_, err = c.v.n.mendOnce(ctx)
	return true, err
}

// tellWhere adds what is on other members alone to the result.
func (c *contents) tellWhere() {
	add := func(n id.Node, online bool, count int) {
		name := c.v.n.members.Name(n)
		for i := range c.v.res.Elsewhere {
			if e := &c.v.res.Elsewhere[i]; e.Node == name && e.Online == online {
				e.Versions += count
				return
			}
		}
		c.v.res.Elsewhere = append(c.v.res.Elsewhere, control.VerifyElsewhere{Node: name, Online: online, Versions: count})
	}
	for n, count := range c.where {
		add(n, true, count)
	}
	for n, count := range c.offline {
		add(n, false, count)
	}
	slices.SortFunc(c.v.res.Elsewhere, func(a, b control.VerifyElsewhere) int { return strings.Compare(a.Node, b.Node) })
}

// Holds implements peers.Holder.
func (b backend) Holds(want []peers.Want) []bool {
	out := make([]bool, len(want))
	for i, w := range want {
		out[i] = b.n.chunks.HasKind(w.Kind, []id.Digest{w.ID})[0]
	}
	return out
}
