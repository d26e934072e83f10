package protocol

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"reflect"
	"strings"
	"sync"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// script is an Owner that runs a test's functions.
type script struct {
	follow func(context.Context, func(Item) error) error
	read   func(context.Context, []Part, func(int, []byte) error) error
	commit func(context.Context, Save, io.Reader) (Receipt, error)
}

func (script) Accept(_ context.Context, secret Secret) (Grant, error) {
	if secret != sampleToken.Secret {
		return Grant{}, &Refusal{Code: UnknownGuest}
	}
	return sampleGrant, nil
}

func (s script) Follow(ctx context.Context, _ Cursor, emit func(Item) error) error {
	return s.follow(ctx, emit)
}

func (s script) Read(ctx context.Context, parts []Part, got func(int, []byte) error) error {
	return s.read(ctx, parts, got)
}

func (s script) Commit(ctx context.Context, save Save, content io.Reader) (Receipt, error) {
	return s.commit(ctx, save, content)
}

type noMembers struct{}

func (noMembers) IsMember(id.Node) bool { return false }
func (noMembers) Nodes() []id.Node      { return nil }

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newKey(t *testing.T) *transport.Identity {
	t.Helper()
	key, err := transport.NewIdentity()
	noError(t, err)
	return key
}

// serveScript serves owner to every key until the test ends.
func serveScript(t *testing.T, owner Owner, o ServeOptions) []Contact {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	noError(t, err)
	anyone := func(id.Node) bool { return true }
	tr := transport.New(transport.Options{
		Identity: newKey(t), Listener: listener, Members: noMembers{}, IsGuest: anyone,
	})
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { _ = tr.Run(t.Context()) })
	running.Go(func() { _ = Serve(t.Context(), tr.GuestListener(), func(id.Node) Owner { return owner }, o) })
	return []Contact{{Key: tr.Self(), Addresses: []string{listener.Addr().String()}}}
}

func dialNew(t *testing.T, contacts []Contact) *Client {
	t.Helper()
	c, err := Dial(t.Context(), newKey(t), contacts)
	noError(t, err)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func wantRefusal(t *testing.T, err error, code Code) {
	t.Helper()
	if r, ok := errors.AsType[*Refusal](err); !ok || r.Code != code {
		t.Errorf("got %v, want the refusal %s", err, code)
	}
}

func ignoreItems(Item) error        { return nil }
func ignoreParts(int, []byte) error { return nil }

func TestCalls(t *testing.T) {
	t.Parallel()
	content := append(make([]byte, 600<<10), bytes.Repeat([]byte(rand.Text()), 100)...)
	_, _ = rand.Read(content[:300<<10])
	limits := Limits{Up: peers.NewLimit(1 << 30), Down: peers.NewLimit(1 << 30)}
	c := dialNew(t, serveScript(t, script{
		follow: func(_ context.Context, emit func(Item) error) error {
			for _, item := range sampleItems {
				if err := emit(item); err != nil {
					return err
				}
			}
			return fmt.Errorf("wrapped: %w", &Refusal{Code: Diverged})
		},
		read: func(_ context.Context, parts []Part, got func(int, []byte) error) error {
			last := len(parts) - 1
			return got(last, content[parts[last].Offset:])
		},
		commit: func(_ context.Context, save Save, r io.Reader) (Receipt, error) {
			got, err := io.ReadAll(r)
			if !bytes.Equal(got, content) || !reflect.DeepEqual(save, sampleSave) {
				t.Errorf("got %+v with %d bytes, %v", save, len(got), err)
			}
			return Receipt{Revision: 7}, err
		},
	}, ServeOptions{Limits: limits}))

	if grant, err := c.Accept(t.Context(), sampleToken.Secret); err != nil || !reflect.DeepEqual(grant, sampleGrant) {
		t.Errorf("got %+v, %v", grant, err)
	}
	var items []Item
	wantRefusal(t, c.Follow(t.Context(), Cursor{}, func(i Item) error { items = append(items, i); return nil }), Diverged)
	if !reflect.DeepEqual(items, sampleItems) {
		t.Errorf("got the feed %+v", items)
	}
	parts := make([]Part, maxShortList+2)
	parts[maxShortList+1].Offset = 400 << 10
	var indexes []int
	noError(t, c.Read(t.Context(), parts, func(i int, data []byte) error {
		if !bytes.Equal(data, content[parts[i].Offset:]) {
			t.Errorf("part %d differs", i)
		}
		indexes = append(indexes, i)
		return nil
	}))
	if want := []int{maxShortList - 1, maxShortList + 1}; !reflect.DeepEqual(indexes, want) {
		t.Errorf("got the parts %v, want %v", indexes, want)
	}
	if receipt, err := c.Commit(t.Context(), sampleSave, bytes.NewReader(content)); err != nil || receipt.Revision != 7 {
		t.Errorf("got %+v, %v", receipt, err)
	}
	if len(c.idle) != 1 {
		t.Errorf("%d connections are kept after calls in sequence, want 1", len(c.idle))
	}
}

func TestInternalErrorsStayWithTheMember(t *testing.T) {
	t.Parallel()
	if b := encode(failure(errors.New("open /home/salary"))); bytes.Contains(b, []byte("salary")) {
		t.Errorf("sent %q", b)
	}
	c := dialNew(t, serveScript(t, script{
		follow: func(context.Context, func(Item) error) error { return errors.New("open /home/salary") },
	}, ServeOptions{}))
	if err := c.Follow(t.Context(), Cursor{}, ignoreItems); !errors.Is(err, ErrUnavailable) {
		t.Errorf("got %v, want ErrUnavailable", err)
	}
}

func TestAnswerEndsAnUpload(t *testing.T) {
	t.Parallel()
	c := dialNew(t, serveScript(t, script{
		commit: func(context.Context, Save, io.Reader) (Receipt, error) { return Receipt{Revision: 7}, nil },
	}, ServeOptions{}))
	for range 2 { // the connection is still good
		if receipt, err := c.Commit(t.Context(), sampleSave, rand.Reader); err != nil || receipt.Revision != 7 {
			t.Errorf("got %+v, %v", receipt, err)
		}
	}
}

func TestBrokenUploadDoesNotEndCleanly(t *testing.T) {
	t.Parallel()
	ended := make(chan error, 1)
	c := dialNew(t, serveScript(t, script{commit: func(_ context.Context, _ Save, r io.Reader) (Receipt, error) {
		_, err := io.ReadAll(r)
		ended <- err
		return Receipt{}, err
	}}, ServeOptions{}))
	broken := io.MultiReader(strings.NewReader("half"), iotest.ErrReader(io.ErrUnexpectedEOF))
	if _, err := c.Commit(t.Context(), sampleSave, broken); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("the guest got %v", err)
	}
	if err := <-ended; err == nil || errors.Is(err, io.EOF) {
		t.Errorf("the member got %v", err)
	}
}

// The script has no functions, so a call that reached it would panic.
func TestStrangersMayOnlyAccept(t *testing.T) {
	t.Parallel()
	contacts := serveScript(t, script{}, ServeOptions{
		Admit: func(id.Node) (context.Context, error) { return nil, &Refusal{Code: Revoked} },
	})
	c := dialNew(t, contacts)
	wantRefusal(t, c.Follow(t.Context(), Cursor{}, ignoreItems), Revoked)
	wantRefusal(t, c.Read(t.Context(), make([]Part, 1), ignoreParts), Revoked)
	_, err := c.Commit(t.Context(), sampleSave, nil)
	wantRefusal(t, err, Revoked)
	_, err = c.Accept(t.Context(), Secret{})
	wantRefusal(t, err, UnknownGuest)
	_, err = c.Accept(t.Context(), sampleToken.Secret)
	noError(t, err)

	accept := frame(kindAccept, encode(acceptRequest{sampleToken.Secret}))
	tooLarge := frame(kindAccept, make([]byte, maxSmall+1))
	for answers, input := range [][]byte{tooLarge, bytes.Repeat(accept, 3)} {
		conn := dialRaw(t, newKey(t), contacts)
		_, _ = conn.Write(append(input, make([]byte, strangerBytes)...))
		if got, _ := io.ReadAll(conn); len(got) > answers*len(frame(kindResult, encode(result{Grant: &sampleGrant}))) {
			t.Errorf("got %d bytes, want at most %d answers", len(got), answers)
		}
	}
}

func dialRaw(t *testing.T, key *transport.Identity, contacts []Contact) net.Conn {
	t.Helper()
	conn, err := transport.DialKey(t.Context(), key, contacts[0].Addresses[0], contacts[0].Key, transport.ProtoGuest)
	noError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// callRaw writes input and returns the error in the next result.
func callRaw(t *testing.T, l *link, input []byte) error {
	t.Helper()
	l.writing <- struct{}{}
	_, err := l.conn.Write(input)
	<-l.writing
	if err == nil {
		_, err = (&exchange{link: l}).receive(refuseFrames)
	}
	return err
}

func TestUnknownFramesAndCalls(t *testing.T) {
	t.Parallel()
	l := newLink(t.Context(), dialRaw(t, newKey(t), serveScript(t, script{}, ServeOptions{})), math.MaxInt64)
	wantRefusal(t, callRaw(t, l, frame(lastRequest, []byte("later"))), Unsupported)
	wantRefusal(t, callRaw(t, l, frame(kindCommit, []byte("nonsense"))), Invalid)
	noError(t, callRaw(t, l, append(frame(200, []byte("later")), frame(kindAccept, encode(acceptRequest{sampleToken.Secret}))...)))
}

func TestLosingAccessEndsCallsAndSaysWhy(t *testing.T) {
	t.Parallel()
	access, end := context.WithCancelCause(t.Context())
	var started, ended sync.WaitGroup
	started.Add(3)
	c := dialNew(t, serveScript(t, script{
		follow: func(ctx context.Context, _ func(Item) error) error {
			started.Done()
			<-ctx.Done()
			return ctx.Err()
		},
		read: func(ctx context.Context, _ []Part, got func(int, []byte) error) error {
			started.Done()
			<-ctx.Done()
			return got(0, []byte("too late"))
		},
		commit: func(_ context.Context, _ Save, r io.Reader) (Receipt, error) {
			started.Done()
			_, err := io.Copy(io.Discard, r)
			return Receipt{}, err
		},
	}, ServeOptions{Admit: func(id.Node) (context.Context, error) { return access, nil }}))
	ended.Go(func() { wantRefusal(t, c.Follow(t.Context(), Cursor{}, ignoreItems), Revoked) })
	ended.Go(func() {
		wantRefusal(t, c.Read(t.Context(), make([]Part, 1), func(int, []byte) error { return errors.New("got a part") }), Revoked)
	})
	ended.Go(func() {
		_, err := c.Commit(t.Context(), sampleSave, rand.Reader)
		wantRefusal(t, err, Revoked)
	})
	started.Wait()
	end(&Refusal{Code: Revoked})
	ended.Wait()
}

func TestGreedyGuestLeavesRoomForOthers(t *testing.T) {
	t.Parallel()
	if commitsPerGuest*commitCost(maxSave) > commitMemory/2 {
		t.Error("one guest can take half of the memory for commits")
	}
	stuck := make(chan struct{}, 2*maxReads)
	contacts := serveScript(t, script{read: func(ctx context.Context, parts []Part, _ func(int, []byte) error) error {
		if len(parts) == 0 {
			stuck <- struct{}{}
			<-ctx.Done()
		}
		return nil
	}}, ServeOptions{})
	greedy := newKey(t)
	oldest := newLink(t.Context(), dialRaw(t, greedy, contacts), math.MaxInt64)
	wantRefusal(t, callRaw(t, oldest, frame(lastRequest, nil)), Unsupported)
	for range maxReads {
		_, _ = dialRaw(t, greedy, contacts).Write(frame(kindRead, encode(readRequest{})))
	}
	for range readsPerGuest {
		<-stuck
	}
	<-oldest.ctx.Done()
	noError(t, dialNew(t, contacts).Read(t.Context(), make([]Part, 1), ignoreParts))
}

func TestPartsThatWereNotAskedFor(t *testing.T) {
	t.Parallel()
	c := dialNew(t, serveScript(t, script{read: func(_ context.Context, parts []Part, got func(int, []byte) error) error {
		return errors.Join(got(0, nil), got(int(parts[0].Offset), nil))
	}}, ServeOptions{}))
	for index := range int64(2) {
		if err := c.Read(t.Context(), []Part{{Offset: index}}, ignoreParts); !errors.Is(err, ErrMalformed) {
			t.Errorf("parts 0 and %d: got %v, want ErrMalformed", index, err)
		}
	}
}

func TestDial(t *testing.T) {
	t.Parallel()
	member := serveScript(t, script{}, ServeOptions{})[0]
	impostor := Contact{Key: id.Node{1}, Addresses: member.Addresses}
	if got := dialNew(t, []Contact{impostor, member}).Member(); got != member.Key {
		t.Errorf("reached %v", got)
	}
	if _, err := Dial(t.Context(), newKey(t), []Contact{impostor}); !errors.Is(err, ErrUnreachable) {
		t.Errorf("got %v, want ErrUnreachable", err)
	}

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	noError(t, err)
	defer listener.Close()
	go func() {
		if conn, err := listener.Accept(); err == nil {
			_ = tls.Server(conn, &tls.Config{NextProtos: []string{"lockstep-guest/2"}, MinVersion: tls.VersionTLS13}).Handshake()
			_ = conn.Close()
		}
	}()
	later := Contact{Key: id.Node{2}, Addresses: []string{listener.Addr().String()}}
	if _, err := Dial(t.Context(), newKey(t), []Contact{impostor, later}); !errors.Is(err, ErrIncompatible) {
		t.Errorf("got %v, want ErrIncompatible", err)
	}
}

func TestPingsKeepALinkAndSilenceEndsIt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a, b := net.Pipe()
		quiet := newLink(t.Context(), a, math.MaxInt64)
		newLink(t.Context(), b, math.MaxInt64)
		c, d := net.Pipe()
		abandoned := newLink(t.Context(), c, math.MaxInt64)
		go func() { _, _ = io.Copy(io.Discard, d) }()
		time.Sleep(2 * idleTimeout)
		if quiet.err() != nil || abandoned.err() == nil {
			t.Errorf("the quiet link has the error %v, and the abandoned one %v", quiet.err(), abandoned.err())
		}
	})
}

func TestLimitsPaceContentWithoutTimeouts(t *testing.T) {
	t.Parallel()
	for name, limited := range map[string]func(peers.Limit) Limits{
		"up":   func(l peers.Limit) Limits { return Limits{Up: l} },
		"down": func(l peers.Limit) Limits { return Limits{Down: l} },
	} {
		synctest.Test(t, func(t *testing.T) {
			limits := limited(peers.NewLimit(peers.MinLimit))
			a, b := net.Pipe()
			sender := newLink(t.Context(), a, math.MaxInt64)
			receiver := newLink(t.Context(), b, math.MaxInt64)
			content := make([]byte, 100*peers.MinLimit)
			_, _ = rand.Read(content)
			started := time.Now()
			go func() { _ = errors.Join(sender.queue(kindContent, content, limits.Up), sender.flush()) }()
			h, err := receiver.next(t.Context())
			noError(t, err)
			got, err := receiver.payload(h, nil, limits.Down)
			if took := time.Since(started); err != nil || !bytes.Equal(got, content) || took < 99*time.Second {
				t.Errorf("%s: got %d bytes in %v, %v", name, len(got), took, err)
			}
		})
	}
}
