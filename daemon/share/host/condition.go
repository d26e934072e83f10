package host

import (
	"context"
	"encoding/binary"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// Condition returns the condition that a share's guest last reported to any member. It returns protocol.Fine if that
// report is out of date.
func (s *Server) Condition(share meta.Share) protocol.Condition {
	return s.presence.everywhere()[tagOf(share.ID)].condition(share)
}

// condition returns the condition that the guest last reported, or protocol.Fine if events have overtaken it. Left no
// longer applies while the guest is connected. NeedsQuota no longer applies once the quota has been raised or removed,
// or the share has become read-only.
func (c contact) condition(share meta.Share) protocol.Condition {
	switch c.said.condition {
	case protocol.Left:
		if !c.online {
			return protocol.Left
		}
	case protocol.NeedsQuota:
		isLimited := share.Write && share.Quota > 0
		if isLimited && share.Quota <= c.said.quota {
			return protocol.NeedsQuota
		}
	case protocol.Fine:
	}
	return protocol.Fine
}

// told implements protocol.ServeOptions.Told.
func (s *Server) told(ctx context.Context, key id.Node, condition protocol.Condition) error {
	g, share, err := s.lookUp(key)
	if err != nil {
		return err
	}
	if err := g.tells.Wait(ctx); err != nil {
		return err
	}
	s.presence.hear(share, condition)
	return nil
}

// hear records a condition that the share's guest has just reported. The statement with the latest time wins across
// members, so hear picks a time after that of every known statement, in case another member's clock is ahead.
func (p *presence) hear(share meta.Share, condition protocol.Condition) {
	tag := tagOf(share.ID)
	known := p.everywhere()[tag].said
	p.mu.Lock()
	defer p.mu.Unlock()
	p.said[tag] = statement{condition: condition, at: max(time.Now().UnixMilli(), known.at+1), quota: share.Quota}
	signal(p.changed)
}

// statement is a condition that a guest has reported, as recorded by the member that received it. The zero statement
// means that the guest has reported nothing.
type statement struct {
	condition protocol.Condition
	// at is when the condition was received, in milliseconds since 1970. The guest's latest statement is the one that
	// counts.
	at int64
	// quota is the share's quota, in bytes, when the condition was received.
	quota int64
}

// statementSize is the length of an encoded statement: its fields in order, big-endian.
const statementSize = 1 + 8 + 8

func (s statement) appendTo(b []byte) []byte {
	b = append(b, byte(s.condition))
	b = binary.BigEndian.AppendUint64(b, uint64(s.at))
	return binary.BigEndian.AppendUint64(b, uint64(s.quota))
}

func decodeStatement(b [statementSize]byte) statement {
	return statement{
		condition: protocol.Condition(b[0]),
		at:        int64(binary.BigEndian.Uint64(b[1:])),
		quota:     int64(binary.BigEndian.Uint64(b[9:])),
	}
}
