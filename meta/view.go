package meta

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/wire"
)

// View is a read-only snapshot of the state at one applied index. It is safe for concurrent use until Close.
// It reads the cluster's record, the list of folders and the lanes. In, Members, Shares and Keepers return views
// of the rest, which are cheap to get and need no closing.
type View struct {
	d       reader
	snap    readCloser
	queued  map[id.Folder][]Commit
	copies  map[entry.ID]string // names of the conflict copies that ViewWith made
	holds   atomic.Int32
	release func()
	folders sync.Map // id.Folder -> *FolderView
}

type readCloser interface {
	kv.Reader
	Close() error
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
	for _, value := range v.folders.Range {
		folder := value.(*FolderView)
		for _, t := range folder.trees {
			_ = t.Close() // Its user has checked Err.
		}
		folder.trees = nil
	}
	err := v.snap.Close()
	v.release()
	return err
}

// In returns the view of what is in folder f.
func (v *View) In(f id.Folder) *FolderView {
	folder, ok := v.folders.Load(f)
	if !ok {
		folder, _ = v.folders.LoadOrStore(f, newFolderView(v.d, f, v.queued[f]))
	}
	return folder.(*FolderView)
}

// Members returns the view of the members.
func (v *View) Members() MemberView { return MemberView{v.d} }

// Shares returns the view of the shares of all folders.
func (v *View) Shares() ShareView { return ShareView{v.d} }

// Keepers returns the view of the keepers of folder f.
func (v *View) Keepers(f id.Folder) KeeperView { return KeeperView{v.d, f} }

// Rows returns the encoded state, for copying it to another database. It is valid until Close.
func (v *View) Rows() kv.Reader { return v.d.r }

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

func (d reader) folders() ([]Folder, error) {
	all, err := rememberAll(d, keyFolder, d.readFolders)
	for i := range all {
		all[i].Options = maps.Clone(all[i].Options)
	}
	return all, err
}

func (d reader) readFolders() (out []Folder, err error) {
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

// SessionEnded reports whether s is one of node n's recently superseded sessions.
func (v *View) SessionEnded(n id.Node, s id.Session) (bool, error) {
	w := new(rowSession)
	if _, err := v.d.row(nodeKey(keySession, n), w); err != nil {
		return false, err
	}
	return slices.ContainsFunc(w.Ended, func(b []byte) bool { return string(b) == string(s[:]) }), nil
}

// NodeNames returns the names of authors: those of MemberView.Names, and those of current and former guests.
// Being in it says nothing about membership.
func (v *View) NodeNames() (map[id.Node]string, error) {
	names, err := v.Members().Names()
	if err != nil {
		return nil, err
	}
	if err := v.d.addMirrorAuthors(names); err != nil {
		return nil, err
	}
	return names, v.Shares().addGuestNames(names)
}
