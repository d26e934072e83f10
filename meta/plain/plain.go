package plain

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// Judge holds what the conflict rules demand against what the state machine did. It is of
// one log, and not safe for concurrent use.
type Judge struct {
	folders map[id.Folder]*folder
	tally   map[string]int
}

// New returns a Judge of a log from its beginning.
func New() *Judge { return &Judge{folders: map[id.Folder]*folder{}, tally: map[string]int{}} }

func (j *Judge) folder(f id.Folder) *folder {
	if j.folders[f] == nil {
		j.folders[f] = newFolder()
	}
	return j.folders[f]
}

// Commit is told of each committed proposal in the order of the log; before and after are the
// history right before and after it. It says what is not as the rules demand; nil if all is.
func (j *Judge) Commit(before, after *meta.View, author id.Node, seq id.Sequence, cmd meta.CommitCmd, o meta.Outcome) []string {
	in, _, e1 := before.Folder(cmd.Folder)
	n, _, e2 := before.Node(author)
	seen, e3 := before.HasRevision(cmd.Folder, cmd.Seen)
	if err := errors.Join(e1, e2, e3); err != nil {
		return []string{err.Error()}
	}
	switch {
	case o.Kind == meta.Refused:
		j.tally["not judged, refused"]++
		return j.Other(after, cmd.Folder, author, seq, o)
	case in.Options["conflicts"] == "history":
		j.tally["not judged, conflicts=history"]++
		return j.Other(after, cmd.Folder, author, seq, o)
	}
	j.tally["proposals"]++
	f := j.folder(cmd.Folder)
	c := &commit{folder: f, id: cmd.Folder, view: before, rev: f.head + 1, node: author, name: n.Name, seq: seq, origin: cmd.Origin,
		acked: cmd.Acked, a: f.author(author), draft: map[id.Path]state{}}
	if seen {
		c.seen = cmd.Seen.Revision
	}
	c.a[seq] = &proposal{seq: seq, before: f.head, after: c.rev, names: map[id.Path]ref{}, dirs: map[id.Path]whole{}}
	for _, ch := range cmd.Changes {
		switch ch.Op {
		case meta.OpPut:
			c.put(ch)
		case meta.OpDelete:
			c.remove(ch)
		case meta.OpMove:
			c.move(ch)
		}
	}
	c.complete()
	e := ending{folder: f, was: f.head, node: author, went: c.went}
	wrong, err := f.learn(after, cmd.Folder, c)
	if err != nil {
		return append(wrong, err.Error())
	}
	made := f.head > e.was
	c.a.done(seq, cmd.Acked, f.head)
	due, open := []meta.Conflict(nil), make(map[uint64]meta.Conflict)
	for _, x := range c.want {
		x.WinnerNode, x.LoserNode = c.madeBy(x.Winner), c.madeBy(x.Loser)
		if !made {
			x.Winner, x.Loser = zero(x.Winner, c.rev), zero(x.Loser, c.rev)
		} else if x.State == meta.ConflictOpen {
			x = e.settle(x)
		}
		due = append(due, x)
	}
	for k, x := range f.open {
		if made {
			x = e.settle(x)
		}
		open[k] = x
	}
	return append(wrong, j.compare(f, after, cmd.Folder, due, open)...)
}

// zero is r, or 0 where that is a revision which was not made, for nothing changed.
func zero(r, rev id.Revision) id.Revision {
	if r == rev {
		return 0
	}
	return r
}

// compare holds the records of a folder against those that are due and how the open ones go on, and
// takes them over.
func (j *Judge) compare(f *folder, after *meta.View, in id.Folder, due []meta.Conflict, open map[uint64]meta.Conflict) (wrong []string) {
	made, err := f.newRecords(after, in)
	if err != nil {
		return []string{err.Error()}
	}
	var got []string
	for _, x := range made {
		got = append(got, line(x))
	}
	for _, x := range due {
		j.tally[x.Kind.String()]++
		if i := slices.Index(got, line(x)); i >= 0 {
			got = slices.Delete(got, i, i+1)
		} else {
			wrong = append(wrong, "no record "+line(x))
		}
	}
	for _, x := range got {
		wrong = append(wrong, "the rules demand no record "+x)
	}
	for _, n := range slices.Sorted(maps.Keys(open)) {
		x, _, err := after.Conflict(in, n)
		if err != nil {
			return append(wrong, err.Error())
		}
		if got, want := line(x), line(open[n]); got != want {
			wrong = append(wrong, fmt.Sprintf("record %d is now %s, the rules demand %s", n, got, want))
		}
		if x.State != meta.ConflictOpen {
			j.tally["ended: "+x.Resolution]++
			delete(f.open, n)
		} else {
			f.open[n] = x
		}
	}
	return wrong
}

// line is what counts of a record.
func line(x meta.Conflict) string {
	s := fmt.Sprintf("%s %s %q %q base %d winner %d of %s loser %d of %s", x.Kind, x.State, x.Path, x.CopyPath, x.Base,
		x.Winner, x.WinnerNode.Short(), x.Loser, x.LoserNode.Short())
	if x.Hidden {
		s += " hidden"
	}
	if x.State == meta.ConflictResolved {
		s += fmt.Sprintf(" %s by %s at %d", x.Resolution, x.ResolvedBy.Short(), x.ResolvedAt)
	}
	return s
}

// Other is told of every other command of a folder, which is taken as a fact.
func (j *Judge) Other(after *meta.View, folder id.Folder, author id.Node, seq id.Sequence, o meta.Outcome) []string {
	f := j.folder(folder)
	was := f.head
	if _, err := f.learn(after, folder, nil); err != nil {
		return []string{err.Error()}
	}
	f.author(author)[seq] = &proposal{seq: seq, before: was, after: f.head, other: true}
	for n := range f.open {
		x, _, err := after.Conflict(folder, n)
		if err != nil {
			return []string{err.Error()}
		}
		if f.open[n] = x; x.State != meta.ConflictOpen {
			delete(f.open, n)
		}
	}
	if _, err := f.newRecords(after, folder); err != nil {
		return []string{err.Error()}
	}
	return nil
}

// newRecords takes in the records that were made since the last ones.
func (f *folder) newRecords(after *meta.View, in id.Folder) (out []meta.Conflict, err error) {
	for {
		x, ok, err := after.Conflict(in, f.records+1)
		if err != nil || !ok {
			return out, err
		}
		f.records++
		out = append(out, x)
		if x.State == meta.ConflictOpen {
			f.open[x.Number] = x
		}
	}
}

// Tally says how many records were demanded and how records ended.
func (j *Judge) Tally() string {
	var out []string
	for _, k := range slices.Sorted(maps.Keys(j.tally)) {
		out = append(out, fmt.Sprintf("%s: %d", k, j.tally[k]))
	}
	return strings.Join(out, ", ")
}
