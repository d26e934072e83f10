package protocol

import "context"

// recallRequest is the payload of kindRecall.
type recallRequest struct {
	Cursor Cursor `codec:"cursor,omitempty"`
}

// Recall asks whether the folder's history still includes a cursor that this machine received under an earlier share
// of the same folder. If the history does not, the member refuses with Diverged. A member that is too old to know the
// call refuses with Unsupported.
func (c *Client) Recall(ctx context.Context, cursor Cursor) error {
	return c.call(ctx, kindRecall, recallRequest{cursor}, func(x *exchange) error {
		_, err := x.receive(refuseFrames)
		return err
	})
}

func (c *caller) recall(ctx context.Context, h header) error {
	var request recallRequest
	if err := c.readRequest(h, &request); err != nil {
		return err
	}
	recall := c.server.opts.Recall
	if recall == nil {
		return &Refusal{Code: Unsupported}
	}
	return recall(ctx, c.key, request.Cursor)
}
