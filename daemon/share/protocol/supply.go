package protocol

import (
	"context"
	"io"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Wanted asks the guest to upload a version that it may see, because none of the owner's reachable machines has the
// content. The content is either lost, or on a machine that is switched off. Size, Hash and Tree mean the same as in
// Value. They are included because the guest may have the content without having received the version from the feed
// yet.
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

// Supply uploads the content of a Wanted version. content is one file without ranges, as written by FileWriter.
// Supplying content changes no history, so a read-only guest may do it too. Success means that the member has stored
// the content durably, or no longer wants it.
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
