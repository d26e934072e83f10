package node

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/home"
)

// notices say what happened to this node's data, and what is done about it.
func (n *Node) notices() []string {
	out := mended(n.home)
	if s := n.taken.notice(); s != "" {
		out = append(out, s)
	}
	if s := n.disk.notice(time.Now()); s != "" {
		out = append(out, s)
	}
	if found, mended := n.raft.SnapshotDamage(); !found.IsZero() {
		then := "a new one is being taken"
		if mended {
			then = "a sound one is in its place, and nothing was lost"
		}
		out = append(out, fmt.Sprintf("%s: a snapshot of the history was damaged on this disk; %s", found.Local().Format("2006-01-02 15:04"), then))
	}
	if err := n.raft.SnapshotError(); err != nil {
		then := "it is tried again by itself"
		if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) { // a disk without inodes says that too, while `df` shows space
			then = "free some space, or inodes if `df -i` shows none, and it is taken by itself"
		}
		out = append(out, fmt.Sprintf("no snapshot of the history can be taken, and its log grows meanwhile; %s: %v", then, err))
	}
	return out
}

// mended says of each part that was set aside what has happened, and what is done: of the last
// time, where there were several.
func mended(h home.Dir) (out []string) {
	names, err := os.ReadDir(h.QuarantineDir())
	if err != nil {
		return nil // there is none
	}
	last := make(map[string]string)
	for _, n := range names { // by time
		_, part, _ := strings.Cut(n.Name(), "-")
		part, _, _ = strings.Cut(part, ".")
		last[part] = n.Name()
	}
	for _, p := range []struct{ part, what string }{
		{home.PartLocal, "the index of this disk was damaged; it is made anew from the files here, and edits that were not sent yet are sent as the disk has them"},
		{home.PartMappings, "the second note of where the folders are was damaged; it is written anew, and nothing was lost"},
		{home.PartMeta, "the store of the history was damaged; it is made anew from the log and from other members"},
	} {
		name, ok := last[p.part]
		if at, err := time.Parse(home.QuarantineTimeFormat, name[:min(len(name), len(home.QuarantineTimeFormat))]); ok && err == nil {
			out = append(out, fmt.Sprintf("%s: %s (the damaged one is %s, yours to remove)",
				at.Local().Format("2006-01-02 15:04"), p.what, filepath.Join(h.QuarantineDir(), name)))
		}
	}
	return out
}

// news is what status says while there is a quorum: that this node has re-joined, or whom a
// recovery left out.
func (n *Node) news() string {
	var out []string
	if s := n.rejoinNotice(); s != "" {
		out = append(out, s)
	}
	for _, e := range n.folders.RecentlyRemoved() {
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

// rejoinNotice says that the node has re-joined, as long as that is news.
func (n *Node) rejoinNotice() string {
	var r cluster.RejoinRecord
	if _, err := home.ReadNote(n.local, cluster.RejoinNote, &r); err != nil || time.Since(r.At) > cluster.RejoinNoticePeriod {
		return ""
	}
	if r.Alone {
		return "this node went on with the cluster alone on " + r.At.Local().Format("2 January 15:04") + ", for " + r.Why
	}
	s := "this node re-joined as a new member on " + r.At.Local().Format("2 January 15:04") + ", for " + r.Why + "; its files and unsent changes were kept"
	if len(n.home.Branches()) > 0 {
		s += ", and what it alone had of old versions is set aside in its home"
	}
	return s
}
