package alerts

import (
	"maps"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// known records the shares, servers and public URLs that existed when the node last stopped. A node that rejoins starts
// from an empty state and then receives a snapshot. Without this record, every share, server and site in that snapshot
// would look new and cause an alert.
type known struct {
	Shares  map[string]bool    `json:"shares"`
	Servers map[id.Node]bool   `json:"servers"`
	URLs    map[id.Node]string `json:"urls"`
}

func (k known) equal(other known) bool {
	return maps.Equal(k.Shares, other.Shares) && maps.Equal(k.Servers, other.Servers) && maps.Equal(k.URLs, other.URLs)
}

// remember copies the current shares, servers and public URLs into s.state.Known.
func (s *Service) remember() error {
	v := s.opts.Machine.View()
	defer v.Close()
	// Until this node has applied its own admission, v is old or empty, and must not overwrite the record.
	if _, member, err := v.Members().Get(s.opts.Self); err != nil || !member {
		return err
	}
	current, err := takeInventory(v)
	if err != nil {
		return err
	}
	latest := known{Shares: current.shares, Servers: current.servers, URLs: current.urls}

	s.mu.Lock()
	defer s.mu.Unlock()
	if !latest.equal(s.state.Known) {
		s.state.Known = latest
		s.dirty = true
	}
	return nil
}

// recall fills before, an inventory of the empty state after a rejoin, from s.state.Known. Comparing it with the
// snapshot in v then reports only what is really new.
func (s *Service) recall(before *inventory, v *meta.View) error {
	members, err := v.Members().All()
	if err != nil {
		return err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	maps.Copy(before.shares, s.state.Known.Shares)
	maps.Copy(before.urls, s.state.Known.URLs)
	for _, member := range members {
		// Count a known server only if the snapshot has it as a server too. The snapshot may date from before the
		// machine became one, which must not be reported as the machine ceasing to be a server.
		before.servers[member.ID] = member.Server && s.state.Known.Servers[member.ID]
	}
	return nil
}
