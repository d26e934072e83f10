package protocol

import "context"

// Condition is what a guest says about itself. The owner only displays it. The values are part of the protocol.
type Condition uint8

// The conditions. A guest has one at a time, so telling a condition replaces the previous one.
const (
	// Fine means that no other condition applies.
	Fine Condition = 0
	// NeedsQuota means that the guest holds changes back because they exceed its quota.
	NeedsQuota Condition = 1
	// Left means that the guest has given the share up.
	Left Condition = 2
)

// IsKnown reports whether this version has a meaning for c.
func (c Condition) IsKnown() bool { return c <= Left }

// tellRequest is the payload of kindTell.
type tellRequest struct {
	Condition Condition `codec:"condition,omitempty"`
}

// Tell reports the guest's condition to the member. A member that is too old to know the call, or this condition,
// refuses with Unsupported.
func (c *Client) Tell(ctx context.Context, condition Condition) error {
	return c.call(ctx, kindTell, tellRequest{condition}, func(x *exchange) error {
		_, err := x.receive(refuseFrames)
		return err
	})
}

func (c *caller) tell(ctx context.Context, h header) error {
	var request tellRequest
	if err := c.readRequest(h, &request); err != nil {
		return err
	}
	told := c.server.opts.Told
	if told == nil || !request.Condition.IsKnown() {
		return &Refusal{Code: Unsupported}
	}
	return told(ctx, c.key, request.Condition)
}
