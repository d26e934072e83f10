package join

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// clientTimeout limits one exchange. It includes the time that the member needs to
// commit the admission.
const clientTimeout = 30 * time.Second

// The client makes up to busyTries attempts, with linear backoff, while a member is busy or behind.
const (
	busyTries = 5
	busyWait  = 300 * time.Millisecond
)

var (
	// ErrUnreachable means that no member responded at any address.
	ErrUnreachable = errors.New("cannot reach any member of the cluster")
	// ErrBehind means that a member other than the inviter does not know the invite. The token may still be
	// valid. No member sends this, because it would have to compare its log with a stranger's claim.
	ErrBehind = errors.New("the member that answered has not received this invite yet")
)

// Member identifies a member to send a request to.
type Member struct {
	ID        id.Node
	Addresses []string
}

func (m Member) is(other Member) bool { return m.ID == other.ID }

// Request asks the token's members to admit identity with the given name and advertised
// host:port. If name is empty, the cluster chooses one. If identity is already a member, Request
// only uses up the token and returns the current members.
//
// A refusal matches one of this package's errors. After ErrUndecided, ErrUnreachable or
// cancellation the node may have been admitted anyway. It is safe to retry with the same
// identity. The admission lapses unless the node starts or calls Confirm.
func Request(ctx context.Context, identity *transport.Identity, token Token, name, advertise string) (Response, error) {
	if err := token.Check(); err != nil {
		return Response{}, err
	}
	w := wireRequest{Cluster: token.Cluster, Secret: [32]byte(token.Secret), Name: name, Advertise: advertise}
	resp, err := roundTrip(ctx, identity, w, token.Members()...)
	if err != nil {
		return Response{}, err
	}
	return resp.response()
}

// Confirm tells the cluster that identity has saved r, so it remains a member however long it
// takes to start. It is idempotent.
func Confirm(ctx context.Context, identity *transport.Identity, r Response) error {
	_, err := roundTrip(ctx, identity, wireRequest{Cluster: r.Cluster, Confirm: true}, r.From)
	return err
}

// HadNoEffect reports whether err, an error from Request, means that the node was certainly not
// admitted.
func HadNoEffect(err error) bool {
	_, ok := errors.AsType[noEffectError](err)
	return ok
}

// noEffectError marks a request that every member either refused or never received.
type noEffectError struct{ error }

func (e noEffectError) Unwrap() error { return e.error }

// IsFinal reports whether err is a refusal that every member would repeat.
func IsFinal(err error) bool {
	final := []error{
		ErrUnknownToken, ErrRevokedToken, ErrUsedToken, ErrExpiredToken,
		ErrBadRequest, ErrRemoved, ErrFormerKey, ErrOriginalRunning,
	}
	return slices.ContainsFunc(final, func(e error) bool { return errors.Is(err, e) })
}

// refusal is an error response from a member.
type refusal struct {
	err     error
	message string
	voters  Voters
}

func (r *refusal) Error() string {
	if r.message != "" {
		return r.err.Error() + ": " + r.message
	}
	return r.err.Error()
}

func (r *refusal) Unwrap() error { return r.err }

// VotersOf returns what a refusal says about the voters, which may be nothing. The names are untrusted.
func VotersOf(err error) Voters {
	if r, ok := errors.AsType[*refusal](err); ok {
		return r.voters
	}
	return Voters{}
}

// roundTrip sends w to the first member that accepts a connection. It turns to the others if that
// member cannot decide the request. If w has a secret, members must begin with the inviter.
func roundTrip(ctx context.Context, identity *transport.Identity, w wireRequest, members ...Member) (wireResponse, error) {
	if _, err := w.decode(); err != nil {
		return wireResponse{}, err
	}
	mayLag := slices.Clone(members[min(1, len(members)):])
	var refused, failed error
	uncertain := false // a member may have acted on the request
	for try := 1; len(members) > 0; {
		c, m, err := dialFirst(ctx, identity, members)
		if err != nil {
			failed = errors.Join(failed, err)
			break
		}
		resp, err := exchange(ctx, c, m.Addresses[0], w)
		if err == nil || errors.Is(err, ErrUndecided) {
			resp.cluster = w.Cluster
			resp.from = m
			return resp, err
		}
		if errors.Is(err, ErrUnknownToken) && slices.ContainsFunc(mayLag, m.is) {
			err = &refusal{err: ErrBehind}
		}
		if _, ok := errors.AsType[*refusal](err); ok {
			refused = err
			uncertain = uncertain || errors.Is(err, ErrFailed)
		} else {
			failed = errors.Join(failed, err)
			uncertain = true
		}
		if IsFinal(err) {
			break
		}
		temporary := errors.Is(err, ErrBusy) || errors.Is(err, ErrBehind)
		if temporary && try < busyTries {
			_ = ctxutil.Sleep(ctx, time.Duration(try)*busyWait)
			try++
			continue
		}
		members = slices.DeleteFunc(slices.Clone(members), m.is)
	}
	levelError, incompatible := errors.AsType[*transport.LevelError](failed)
	cutOff := errors.Is(refused, ErrBehind) || errors.Is(refused, ErrUnavailable)
	var err error
	switch {
	case ctx.Err() != nil:
		err = ctx.Err()
	case cutOff && incompatible: // Only an upgrade can reconnect the member that answered.
		err = fmt.Errorf("%w: %w", ErrUnreachable, levelError)
	case refused != nil:
		err = refused
	default:
		err = fmt.Errorf("%w: %w", ErrUnreachable, failed)
	}
	if !uncertain {
		err = noEffectError{err}
	}
	return wireResponse{}, err
}

// dialFirst dials all addresses of members concurrently. It returns the first authenticated
// connection, and its member with only the address that worked.
func dialFirst(ctx context.Context, identity *transport.Identity, members []Member) (first *transport.Conn, to Member, _ error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var mu sync.Mutex // guards first, to and failed
	var failed []error
	var wg sync.WaitGroup
	for _, m := range members {
		for _, addr := range m.Addresses {
			wg.Go(func() {
				c, err := transport.DialKey(ctx, identity, addr, m.ID, transport.ProtoJoin)
				mu.Lock()
				defer mu.Unlock()
				switch {
				case err != nil:
					failed = append(failed, err)
				case first != nil:
					_ = c.Close()
				default:
					first = c
					to = Member{ID: m.ID, Addresses: []string{addr}}
					cancel()
				}
			})
		}
	}
	wg.Wait()
	switch {
	case first != nil:
		return first, to, nil
	case len(failed) == 0:
		return nil, to, transport.ErrNoAddress
	}
	return nil, to, errors.Join(failed...)
}

// exchange sends w on c, reads the response and closes c. It returns an error response as a
// *refusal.
func exchange(ctx context.Context, c *transport.Conn, addr string, w wireRequest) (wireResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, clientTimeout)
	defer cancel()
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
		return wireResponse{}, &refusal{err: errorOf(resp.Code), message: printable(resp.Message), voters: resp.Voters}
	}
	return resp, nil
}

func (resp wireResponse) response() (r Response, err error) {
	r = Response{
		Cluster: resp.cluster, Name: resp.Name, Addresses: resp.Addresses, From: resp.from,
		Index: resp.Index, Recoveries: resp.Recoveries,
	}
	if r.Nodes, err = decodeNodes(resp.Nodes); err != nil {
		return Response{}, fmt.Errorf("response from machine %s: %w", resp.from.ID.Short(), err)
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
