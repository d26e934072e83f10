package protocol

import (
	"context"
	"crypto/rand"
	"io"
	"math"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// pipeTo connects a guest to s, and returns the guest's end.
func pipeTo(t *testing.T, s *server, key byte) net.Conn {
	near, far := net.Pipe()
	go s.serve(t.Context(), far, id.Node{key})
	return near
}

func scriptedServer(owner script, o ServeOptions) *server {
	return &server{opts: o, owner: func(id.Node) Owner { return owner }, room: newRoom()}
}

// trickle writes start, and then the same bytes every 20 seconds. The result is closed with the connection.
func trickle(conn net.Conn, start, again []byte) <-chan struct{} {
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		_, err := conn.Write(start)
		for err == nil {
			time.Sleep(20 * time.Second)
			_, err = conn.Write(again)
		}
	}()
	return closed
}

// answeredWithin makes a call as another guest, and fails unless it succeeds in d of simulated time.
func answeredWithin(t *testing.T, s *server, d time.Duration, k kind, request any) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	if err := callRaw(t, newLink(ctx, pipeTo(t, s, 99), math.MaxInt64), frame(k, encode(request))); err != nil {
		t.Errorf("another guest's call: %v", err)
	}
}

// inBubble runs test in simulated time, and lets the guests that it starts notice its end.
func inBubble(t *testing.T, test func(*testing.T)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) })
		test(t)
	})
}

var acceptCommits = script{commit: func(context.Context, Save, io.Reader) (Receipt, error) { return Receipt{}, nil }}

func trickleCommit(t *testing.T, s *server, key byte) <-chan struct{} {
	conn := pipeTo(t, s, key)
	go func() { _, _ = io.Copy(io.Discard, conn) }()
	return trickle(conn, header{kind: kindCommit, sent: maxSave, size: maxSave}.appendTo(nil), []byte{0})
}

func TestRefusedCommitTakesNoMemory(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := scriptedServer(acceptCommits, ServeOptions{MayCommit: func(_ context.Context, key id.Node) error {
			if key[0] < 3 {
				return &Refusal{Code: ReadOnly}
			}
			return nil
		}})
		for key := range byte(3) {
			trickleCommit(t, s, key)
		}
		synctest.Wait()
		answeredWithin(t, s, time.Second, kindCommit, sampleSave)
		reader := newLink(t.Context(), pipeTo(t, s, 0), math.MaxInt64)
		wantRefusal(t, callRaw(t, reader, frame(kindCommit, encode(sampleSave))), ReadOnly)
	})
}

func TestSlowCommitsGiveWayOnlyToOthers(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := scriptedServer(acceptCommits, ServeOptions{})
		closed := trickleCommit(t, s, 0)
		select {
		case <-closed:
			t.Error("a slow guest was cut off although nobody waited")
		case <-time.After(5 * time.Minute):
		}
		for key := range byte(3) {
			trickleCommit(t, s, 1+key)
		}
		synctest.Wait()
		answeredWithin(t, s, 2*time.Minute, kindCommit, sampleSave)
	})
}

func TestStalledReadsGiveWay(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		data := make([]byte, 2*writePiece)
		_, _ = rand.Read(data)
		s := scriptedServer(script{read: func(_ context.Context, parts []Part, got func(int, []byte) error) error {
			if len(parts) == 0 {
				return nil
			}
			return got(0, data)
		}}, ServeOptions{})
		request := frame(kindRead, encode(readRequest{make([]Part, 1)}))
		for i := range byte(maxReads) {
			trickle(pipeTo(t, s, i/readsPerGuest), request, frame(kindPing, nil))
		}
		synctest.Wait()
		answeredWithin(t, s, 2*time.Minute, kindRead, readRequest{})
	})
}
