package meta

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
	"github.com/lockstep-sync/lockstep/meta/wire"
)

// View is a read-only snapshot of the state at one applied index. It is safe for concurrent use
// until Close. Methods that read the state at a revision treat a revision beyond the head as
// the head. Callbacks may use the View. If a callback returns an error, iteration stops and the
// error is returned.
type View struct {
	d          reader
	snap       readCloser
	queued     map[id.Folder][]Commit
	copies     map[entry.ID]string // names of the conflict copies that ViewWith made
	holds      atomic.Int32
	release    func()
	heads      sync.Map // cache: id.Folder -> id.Revision
	prunedSets sync.Map // cache: id.Folder -> prunedSet

	mu    sync.Mutex
	trees []*history.Tree // returned by Entries
}

type readCloser interface {
	kv.Reader
	Close() error
}

func newView(dbs DBs) *View {
	db, release := dbs.Acquire()
	s := db.Snapshot()
	return &View{d: reader{s}, snap: s, release: release}
}

// Hold returns v, which then needs one more call to Close.
func (v *View) Hold() *View {
	v.holds.Add(1)
	return v
}

// Close releases the snapshot.
func (v *View) Close() error {
	if v.holds.Add(-1) >= 0 {
		return nil
	}
	for _, t := range v.trees {
		_ = t.Close() // Its user has checked Err.
	}
	v.trees = nil
	err := v.snap.Close()
	v.release()
	return err
}

// Rows returns the encoded state, for copying it to another database. It is valid until Close.
func (v *View) Rows() kv.Reader { return v.snap }

// AppliedIndex returns the index of the last log entry reflected in the view.
func (v *View) AppliedIndex() (uint64, error) { return v.d.applied() }

// Cluster returns the cluster record, which is zero until the cluster is initialized.
func (v *View) Cluster() (ClusterInfo, error) {
	w := new(rowCluster)
	if ok, err := v.d.row([]byte{keyCluster}, w); err != nil || !ok {
		return ClusterInfo{}, err
	}
	c, err := wire.GetFixed[id.Cluster](w.ID)
	return ClusterInfo{ID: c, Recoveries: w.Recoveries, Created: wire.FromNanos(w.Created)}, err
}

// Folders returns all folders, including removed ones, sorted by ID.
func (v *View) Folders() ([]Folder, error) { return v.d.folders() }

func (d reader) folders() (out []Folder, err error) {
	err = d.prefix([]byte{keyFolder}, func(k, b []byte) error {
		if len(k) != 17 {
			return fmt.Errorf("%w: folder key %x", ErrCorrupt, k)
		}
		f, err := decodeFolder(id.Folder(k[1:]), b)
		out = append(out, f)
		return err
	})
	return out, err
}

// Folder returns the record of folder f and reports whether it exists.
func (v *View) Folder(f id.Folder) (Folder, bool, error) { return v.d.folder(f) }

// FolderByName returns the folder with the given name, ignoring removed folders.
func (v *View) FolderByName(name string) (Folder, bool, error) {
	all, err := v.d.folders()
	if err != nil {
		return Folder{}, false, err
	}
	for _, f := range all {
		if f.Name == name && !f.Removed {
			return f, true, nil
		}
	}
	return Folder{}, false, nil
}

// Head returns the folder's newest commit. Its Revision is 0 if the folder has no commits.
func (v *View) Head(f id.Folder) (Commit, error) {
	head, err := v.head(f)
	if err != nil || head == 0 {
		return Commit{Folder: f}, err
	}
	c, ok, err := v.d.commit(f, head)
	if err == nil && !ok {
		err = fmt.Errorf("%w: header of revision %s is missing", ErrCorrupt, head)
	}
	return c, err
}

func (v *View) head(f id.Folder) (id.Revision, error) {
	if r, ok := v.heads.Load(f); ok {
		return r.(id.Revision), nil
	}
	s, err := v.d.state(f)
	if err == nil {
		v.heads.Store(f, id.Revision(s.Revision))
	}
	return id.Revision(s.Revision), err
}

// Commit returns the header of revision r and reports whether it exists.
func (v *View) Commit(f id.Folder, r id.Revision) (Commit, bool, error) {
	head, err := v.head(f)
	if err != nil || r > head || r == 0 {
		return Commit{}, false, err
	}
	return v.d.commit(f, r)
}

// Commits calls fn for each commit from newest down to oldest, inclusive.
func (v *View) Commits(f id.Folder, newest, oldest id.Revision, fn func(Commit) error) error {
	head, err := v.head(f)
	if err != nil {
		return err
	}
	for r := min(newest, head); r >= max(oldest, 1); r-- {
		c, ok, err := v.d.commit(f, r)
		if err != nil {
			return err
		}
		if !ok {
			return fmt.Errorf("%w: header of revision %s is missing", ErrCorrupt, r)
		}
		if err := fn(c); err != nil {
			return err
		}
	}
	return nil
}

// Totals returns the folder's entry counts and size at its head.
func (v *View) Totals(f id.Folder) (Totals, error) {
	s, err := v.d.state(f)
	return Totals{Files: s.Files, Dirs: s.Dirs, Symlinks: s.Symlinks, Bytes: s.Bytes}, err
}

// OpenConflicts returns the number of unresolved conflicts in the folder.
func (v *View) OpenConflicts(f id.Folder) (int, error) {
	s, err := v.d.state(f)
	return int(s.Open), err
}

// Lane returns the state of one of node n's lanes.
func (v *View) Lane(n id.Node, lane id.Folder) (Lane, error) {
	l, e1 := v.d.lane(n, lane)
	s, e2 := v.d.session(n)
	return Lane{Session: s, Last: id.Sequence(l.Last)}, errors.Join(e1, e2)
}

// Proposals returns the sum of the last sequence numbers in node n's folder lanes.
func (v *View) Proposals(n id.Node) (id.Sequence, error) { return v.d.proposals(n) }

func (d reader) proposals(node id.Node) (n id.Sequence, err error) {
	all, err := d.folders()
	for _, f := range all {
		l, err := d.lane(node, f.ID)
		if err != nil {
			return 0, err
		}
		n += id.Sequence(l.Last)
	}
	return n, err
}

// Outcome returns the stored result of a proposal. Sequence number 0 of the cluster lane holds
// the result of the node's latest Session command, with the session ID in Detail.
func (v *View) Outcome(n id.Node, lane id.Folder, s id.Sequence) (Outcome, bool, error) {
	return v.d.outcome(n, lane, s)
}

// Nodes returns the members, sorted by ID.
func (v *View) Nodes() ([]command.NodeRecord, error) { return v.d.nodes() }

func (d reader) nodes() (out []command.NodeRecord, err error) {
	err = d.prefix([]byte{keyNode}, func(_, b []byte) error {
		r, err := decodeNode(b)
		out = append(out, r)
		return err
	})
	return out, err
}

func (d reader) invites() (out []Invite, err error) {
	err = d.prefix([]byte{keyInvite}, func(k, b []byte) error {
		var h id.Digest
		copy(h[:], k[1:])
		inv, err := decodeInvite(h, b)
		out = append(out, inv)
		return err
	})
	return out, err
}

// Node returns the record of node n and reports whether n is a member.
func (v *View) Node(n id.Node) (command.NodeRecord, bool, error) { return v.d.node(n) }

// LostNodes returns the members that were removed by a recovery and have not rejoined.
func (v *View) LostNodes() (out []command.NodeRecord, err error) {
	err = v.d.prefix([]byte{keyLost}, func(_, b []byte) error {
		r, err := decodeNode(b)
		out = append(out, r)
		return err
	})
	return out, err
}

// SessionEnded reports whether s is one of node n's recently superseded sessions.
func (v *View) SessionEnded(n id.Node, s id.Session) (bool, error) {
	w := new(rowSession)
	if _, err := v.d.row(nodeKey(keySession, n), w); err != nil {
		return false, err
	}
	return slices.ContainsFunc(w.Ended, func(b []byte) bool { return string(b) == string(s[:]) }), nil
}

// SameNode reports whether author is n or one of n's former IDs.
func (v *View) SameNode(n, author id.Node) (bool, error) {
	if n == author {
		return true, nil
	}
	former, err := v.d.formerIDs(n)
	return slices.Contains(former, author), err
}

// Invites returns all invites, including used, revoked and expired ones.
func (v *View) Invites() ([]Invite, error) { return v.d.invites() }

// HasStarted reports whether node n has ever committed a session. Removal does not reset it.
func (v *View) HasStarted(n id.Node) (bool, error) {
	_, ok, err := v.Outcome(n, id.Folder{}, 0)
	return ok, err
}

// NodeNames returns the names of authors: those of MemberNames, and those of current and former guests.
// Being in it says nothing about membership.
func (v *View) NodeNames() (map[id.Node]string, error) {
	names, err := v.MemberNames()
	if err != nil {
		return nil, err
	}
	if err := v.d.addMirrorAuthors(names); err != nil {
		return nil, err
	}
	return names, v.addGuestNames(names)
}

// MemberNames returns the names of members and lost nodes, under their current and former IDs.
func (v *View) MemberNames() (map[id.Node]string, error) {
	members, err := v.Nodes()
	lost, lostErr := v.LostNodes()
	names := make(map[id.Node]string)
	for _, r := range append(lost, members...) {
		former, err := v.d.formerIDs(r.ID)
		if err != nil {
			return nil, err
		}
		for _, n := range append(former, r.ID) {
			names[n] = r.Name
		}
	}
	return names, errors.Join(err, lostErr)
}

// FormerNodes returns the IDs of removed and replaced members.
func (v *View) FormerNodes() (map[id.Node]bool, error) {
	invites, err := v.Invites()
	if err != nil {
		return nil, err
	}
	former := make(map[id.Node]bool)
	for _, inv := range invites {
		former[inv.AddedBy] = true
		former[inv.UsedBy] = true
	}
	err = v.d.prefix([]byte{keyFormerIDs}, func(key, _ []byte) error {
		n, err := wire.GetFixed[id.Node](key[1:])
		if err != nil {
			return err
		}
		ids, err := v.d.formerIDs(n)
		for _, n := range append(ids, n) {
			former[n] = true
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	members, err := v.Nodes()
	for _, r := range members {
		delete(former, r.ID)
	}
	delete(former, id.Node{})
	return former, err
}

// KnowsKey reports whether n is or was a member or a guest. Rules use it, so it must not read the rows of
// removals, which some nodes lack.
func (v *View) KnowsKey(n id.Node) (bool, error) {
	if guest, err := v.IsGuest(n); err != nil || guest {
		return guest, err
	}
	if started, err := v.HasStarted(n); err != nil || started {
		return started, err
	}
	names, err := v.MemberNames()
	if err != nil {
		return false, err
	}
	former, err := v.FormerNodes()
	return names[n] != "" || former[n], err
}

// Invite returns the invite whose secret has hash h, even if it is used or revoked.
func (v *View) Invite(h id.Digest) (Invite, bool, error) { return v.d.invite(h) }

// Tags returns the folder's tags, sorted by name.
func (v *View) Tags(f id.Folder) (out []Tag, err error) {
	prefix := folderKey(keyTag, f)
	err = v.d.prefix(prefix, func(k, b []byte) error {
		t, err := decodeTag(f, string(k[len(prefix):]), b)
		out = append(out, t)
		return err
	})
	return out, err
}

func decodeTag(f id.Folder, name string, b []byte) (Tag, error) {
	w := new(rowTag)
	if err := unpackRow(b, w); err != nil {
		return Tag{}, err
	}
	n, err := wire.GetFixed[id.Node](w.Node)
	return Tag{Folder: f, Name: name, Revision: id.Revision(w.Revision), Time: wire.FromNanos(w.Time), Node: n}, err
}

// Tag returns the named tag and reports whether it exists.
func (v *View) Tag(f id.Folder, name string) (Tag, bool, error) {
	b, ok, err := v.d.r.Get(tagKey(f, name))
	if err != nil || !ok {
		return Tag{}, false, err
	}
	t, err := decodeTag(f, name, b)
	return t, err == nil, err
}
