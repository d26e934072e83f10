package protocol

import (
	"context"
	"io"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Wanted is a visible version whose content none of the owner's reachable machines has. It is lost, or on a
// machine that is off. The other fields are as in Value, because the guest may not have the version yet.
type Wanted struct {
	Of   VersionRef `codec:"of,omitempty"`
	Size int64      `codec:"size,omitempty"`
	Hash id.Digest  `codec:"hash,omitempty"`
	Tree id.Digest  `codec:"tree,omitempty"`
}

// supplyRequest is the payload of kindSupply.
type supplyRequest struct {
	Of VersionRef `codec:"of,omitempty"`
}

// Supply uploads the content of a Wanted version, as one file without ranges, written by FileWriter. It changes
// no history, so a reader may call it too. Success means that the member has it durably or no longer wants it.
func (c *Client) Supply(ctx context.Context, version VersionRef, content io.Reader) error {
	return c.call(ctx, kindSupply, supplyRequest{version}, func(x *exchange) error {
		if err := x.upload(content); err != nil {
			return err
		}
		_, err := x.receive(refuseFrames)
		return err
	})
}

func (c *caller) supply(ctx context.Context, h header) error {
	var request supplyRequest
	if err := c.readRequest(h, &request); err != nil {
		return err
	}
	supply := c.server.opts.Supply
	if supply == nil {
		return &Refusal{Code: Unsupported}
	}
	content := &upload{ctx: ctx, caller: c}
	return content.explain(supply(ctx, c.key, request.Of, content))
}
