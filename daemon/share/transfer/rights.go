package transfer

import (
	"io"

	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/meta"
)

// checkWriter returns the refusal for a share that may not save now.
func (r *Receiver) checkWriter(share meta.Share) error {
	if state := share.State(r.opts.Now()); state != meta.ShareActive {
		return refuse(codeOf(state))
	}
	if !share.Write {
		return refuse(protocol.ReadOnly)
	}
	return nil
}

// checkedContent is the content of a guest's save. It fails once the share may no longer make that save.
// Otherwise a save that began before the rights were lowered could go on filling the disk.
type checkedContent struct {
	content  io.Reader
	receiver *Receiver
	plan     *plan
	share    meta.Share
	index    uint64 // the state machine's applied index when share was last read, or 0
}

func (c *checkedContent) Read(p []byte) (int, error) {
	if err := c.refresh(); err != nil {
		return 0, err
	}
	if err := c.receiver.checkWriter(c.share); err != nil {
		return 0, err
	}
	c.plan.room = roomOf(c.share)
	// Charging nothing checks that the cost so far still fits the quota, which may just have been lowered.
	if err := c.plan.charge(0); err != nil {
		return 0, err
	}
	return c.content.Read(p)
}

// refresh reloads c.share if the state machine has applied any log entry since the share was last read.
func (c *checkedContent) refresh() error {
	machine := c.receiver.opts.Machine
	index := machine.AppliedIndex()
	if index == c.index {
		return nil
	}
	v := machine.View()
	defer v.Close()
	share, exists, err := v.Shares().Get(c.share.ID)
	if err != nil {
		return err
	}
	if !exists {
		return refuse(protocol.Revoked)
	}
	c.share = share
	c.index = index
	return nil
}
