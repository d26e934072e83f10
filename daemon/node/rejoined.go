package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/meta"
)

// news is what status says while there is a quorum: that this node has re-joined, or whom a
// recovery left out.
func (n *Node) news() string {
	var out []string
	if s := n.rejoinNotice(); s != "" {
		out = append(out, s)
	}
	for _, e := range n.endedFolders() {
		out = append(out, "the folder "+e.Name+" was removed from the cluster; its files stay at "+e.Root)
	}
	v := n.machine.View()
	defer v.Close()
	lost, err := v.Lost()
	if err == nil && len(lost) > 0 {
		var names []string
		for _, r := range lost {
			names = append(names, r.Name)
		}
		out = append(out, "left out when the cluster was recovered: "+strings.Join(names, ", ")+
			"; who comes back re-joins by itself, unless `lockstep node rm NAME` keeps it out")
	}
	return strings.Join(out, "; ")
}

// endedFolder is one that this node kept until it was removed from the cluster.
type endedFolder struct {
	Name string    `json:"name"`
	Root string    `json:"root"`
	At   time.Time `json:"at"`
}

const endedKey = "ended" // a note in the local store: []endedFolder

// endedFolders are those of the last day. One whose directory is kept again is no news.
func (n *Node) endedFolders() (out []endedFolder) {
	var all []endedFolder
	if found, err := n.readNote(endedKey, &all); err != nil || !found {
		return nil
	}
	kept := make(map[string]bool)
	for _, e := range n.folders.all() {
		kept[e.Root()] = true
	}
	for _, e := range all {
		if time.Since(e.At) < rejoinedTime && !kept[e.Root] {
			out = append(out, e)
		}
	}
	return out
}

func (n *Node) noteEnded(name, root string) error {
	data, err := json.Marshal(append(n.endedFolders(), endedFolder{Name: name, Root: root, At: time.Now()}))
	if err != nil {
		return err
	}
	return n.local.SetNote(endedKey, data, true)
}

// leftOut finds a member that a recovery left out, by its name or the beginning of its ID.
func (n *Node) leftOut(name string) (meta.NodeRecord, bool, error) {
	v := n.machine.View()
	defer v.Close()
	all, err := v.Lost()
	for _, r := range all {
		if r.Name == name || len(name) >= minID && strings.HasPrefix(r.ID.String(), strings.ToLower(name)) {
			return r, true, err
		}
	}
	return meta.NodeRecord{}, false, err
}

// lackedFolders makes the folders again that this node keeps and that the history which
// it took up does not have: they were made in the one that it left.
func (n *Node) lackedFolders(ctx context.Context) error {
	defer close(n.remade)
	var names map[string]string
	if found, err := n.readNote(foldersKey, &names); err != nil || !found {
		return err
	}
	if err := n.folders.caught(ctx); err != nil {
		return nil // it ends
	}
	for f := range n.folders.all() {
		v := n.machine.View()
		_, ok, err := v.Folder(f)
		if err = errors.Join(err, v.Close()); err != nil {
			return err
		}
		name := names[f.String()]
		for i := 2; !ok && name != "" && i < 100; i++ {
			out, err := n.propose.Do(ctx, meta.FolderCmd{Op: meta.FolderCreate, ID: f, Name: name})
			if err != nil {
				return nil // it ends; the next start does it
			}
			ok = out.Kind != meta.Refused
			name = fmt.Sprintf("%s-%d", names[f.String()], i)
		}
	}
	return n.local.SetNote(foldersKey, nil, true)
}

// known waits until the log is applied as far as this node ever knew, and the folders that
// it keeps are there.
func (n *Node) known(ctx context.Context) error {
	if err := n.folders.caught(ctx); err != nil {
		return err
	}
	select {
	case <-n.remade:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// rejoinNotice says that the node has re-joined, as long as that is news.
func (n *Node) rejoinNotice() string {
	var r rejoined
	if _, err := n.readNote(rejoinedKey, &r); err != nil || time.Since(r.At) > rejoinedTime {
		return ""
	}
	if r.Alone {
		return "this node went on with the cluster alone on " + r.At.Local().Format("2 January 15:04") + ", for " + r.Why
	}
	s := "this node re-joined as a new member on " + r.At.Local().Format("2 January 15:04") + ", for " + r.Why + "; its files and unsent changes were kept"
	if len(n.branches()) > 0 {
		s += ", and what it alone had of old versions is set aside in its home"
	}
	return s
}
