package alerts

import (
	"maps"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// known is a part of the inventory from when the node last stopped. A node that rejoins starts again from an empty
// state, against which every share, server and site in a snapshot would look new.
type known struct {
	Shares  map[string]bool    `json:"shares"`
	Servers map[id.Node]bool   `json:"servers"`
	URLs    map[id.Node]string `json:"urls"`
}

func (k known) equal(other known) bool {
	return maps.Equal(k.Shares, other.Shares) && maps.Equal(k.Servers, other.Servers) && maps.Equal(k.URLs, other.URLs)
}

// remember updates what is known from the current state.
func (s *Service) remember() error {
	v := s.opts.Machine.View()
	defer v.Close()
	// Until the log has reached this node's admission, v is only a part of the past.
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

// recall adds what is known to an empty inventory, which is about to be compared with the snapshot in v.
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
		// The snapshot may be from before a known server became one, which must not look like its end.
		before.servers[member.ID] = member.Server && s.state.Known.Servers[member.ID]
	}
	return nil
}
