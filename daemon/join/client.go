package join

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/transport"
)

// clientTimeout limits one attempt at one address. It includes the time the inviter needs to
// commit the admission.
const clientTimeout = 30 * time.Second

// The client makes up to busyTries attempts, with linear backoff, while the inviter is busy.
const (
	busyTries = 5
	busyWait  = 300 * time.Millisecond
)

// ErrUnreachable means that the inviter did not respond at any of the token's addresses.
var ErrUnreachable = errors.New("cannot reach the node that created the token")

// Request asks the token's inviter to admit identity with the given name and advertised
// host:port. If name is empty, the cluster chooses one. Request tries the token's addresses in
// order and sends the secret only after verifying the inviter's key.
//
// A refusal matches one of this package's errors. After ErrUndecided, ErrUnreachable or
// cancellation the node may have been admitted anyway. It is safe to retry with the same
// identity and token.
func Request(ctx context.Context, identity *transport.Identity, token Token, name, advertise string) (Response, error) {
	if err := token.Check(); err != nil {
		return Response{}, err
	}
	w := wireRequest{Cluster: token.Cluster, Secret: [32]byte(token.Secret), Name: name, Advertise: advertise}
	if _, err := w.decode(); err != nil {
		return Response{}, err
	}
	var failed []error
	for _, addr := range token.Addresses {
		m := Member{ID: token.Inviter, Address: addr}
		r, err := roundTrip(ctx, identity, m, w)
		for try := 1; try < busyTries && errors.Is(err, ErrBusy); try++ {
			select {
			case <-ctx.Done():
				return Response{}, ctx.Err()
			case <-time.After(time.Duration(try) * busyWait):
			}
			r, err = roundTrip(ctx, identity, m, w)
		}
		if err == nil {
			return r.response(addr)
		}
		var refused *refusal
		if errors.As(err, &refused) || ctx.Err() != nil {
			return Response{}, err
		}
		failed = append(failed, err)
	}
	return Response{}, fmt.Errorf("%w: %w", ErrUnreachable, errors.Join(failed...))
}

// refusal is an error response from the inviter. There is no point in trying its other
// addresses.
type refusal struct {
	err     error
	message string
}

func (r *refusal) Error() string {
	if r.message != "" {
		return r.err.Error() + ": " + r.message
	}
	return r.err.Error()
}

func (r *refusal) Unwrap() error { return r.err }

// roundTrip sends one request to m and reads the response. It returns an error response as a
// *refusal.
func roundTrip(ctx context.Context, identity *transport.Identity, m Member, w wireRequest) (wireResponse, error) {
	addr := m.Address
	ctx, cancel := context.WithTimeout(ctx, clientTimeout)
	defer cancel()
	c, err := transport.DialKey(ctx, identity, addr, m.ID, transport.ProtoJoin)
	if err != nil {
		return wireResponse{}, fmt.Errorf("join at %s: %w", addr, err)
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	if err := writeFrame(c, w, MaxRequest); err != nil {
		return wireResponse{}, fmt.Errorf("join at %s: %w", addr, cause(ctx, err))
	}
	var resp wireResponse
	if err := readFrame(c, &resp, MaxResponse); err != nil {
		return wireResponse{}, fmt.Errorf("join at %s: %w", addr, cause(ctx, err))
	}
	if resp.Code != codeOK {
		return wireResponse{}, &refusal{err: errorOf(resp.Code), message: printable(resp.Message)}
	}
	if resp.Cluster != w.Cluster {
		return wireResponse{}, &refusal{err: ErrWrongCluster}
	}
	return resp, nil
}

func (resp wireResponse) response(addr string) (r Response, err error) {
	r = Response{Cluster: resp.Cluster, Name: resp.Name, Index: resp.Index}
	if r.Nodes, err = decodeNodes(resp.Nodes); err != nil {
		return Response{}, fmt.Errorf("join at %s: %w", addr, err)
	}
	return r, nil
}

// cause returns ctx's error if it has one, since cancellation closes the connection and shows
// up as an I/O error.
func cause(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return err
}

// printable truncates s and replaces everything but printable ASCII, so that a remote node
// cannot inject terminal escape sequences.
func printable(s string) string {
	b := []byte(s)
	if len(b) > maxMessage {
		b = b[:maxMessage]
	}
	for i, c := range b {
		if c < ' ' || c > '~' {
			b[i] = '?'
		}
	}
	return string(b)
}
