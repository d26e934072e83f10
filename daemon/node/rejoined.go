package node

import (
	"strings"

	"github.com/lockstep-sync/lockstep/meta"
)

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
