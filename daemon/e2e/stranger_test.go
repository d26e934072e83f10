package e2e

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/join"
	"github.com/lockstep-sync/lockstep/daemon/transport"
)

// A non-member floods the port, stalls handshakes, sends garbage and tries guessed or stolen
// tokens. Members keep syncing, and a valid token still works.
func TestHostileStranger(t *testing.T) {
	t.Parallel()
	ctx := within(t, 4*time.Minute)
	c := shared(t, ctx, 2, direct)
	a, b := c.Nodes[0], c.Nodes[1]
	pids := [2]int{a.PID(), b.PID()}
	token, err := join.ParseToken(lockstep(t, ctx, a, 0, "invite", "--ttl", "1ms").Stdout)
	must(t, err)
	addr := token.Addresses[0]

	// Hold open 600 connections that send nothing, a partial TLS hello or plain HTTP.
	var open []net.Conn
	defer func() {
		for _, c := range open {
			_ = c.Close()
		}
	}()
	for i := range 600 {
		s, err := net.Dial("tcp", addr)
		must(t, err)
		open = append(open, s)
		_, _ = s.Write([][]byte{nil, []byte("\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03half"), []byte("GET / HTTP/1.1\r\n\r\n")}[i%3])
	}
	key, err := transport.NewIdentity()
	must(t, err)
	for _, p := range []transport.Proto{transport.ProtoRaft, transport.ProtoPeer} {
		s, err := transport.DialKey(ctx, key, addr, token.Inviter, p)
		if err == nil { // A rejection may surface only on the first read.
			_, err = s.Read(make([]byte, 1))
			_ = s.Close()
		}
		if !errors.Is(err, transport.ErrRefused) {
			t.Errorf("%s: %v", p, err)
		}
	}
	if s, err := tls.Dial("tcp", addr, &tls.Config{InsecureSkipVerify: true}); err == nil {
		if _, err := s.Read(make([]byte, 1)); err == nil {
			t.Error("the daemon answered a client without a certificate")
		}
		_ = s.Close()
	}
	var guesses sync.WaitGroup
	for range 8 {
		guesses.Go(func() {
			for range 10 {
				guess := token
				guess.Secret = join.NewSecret()
				if _, err := join.Request(ctx, key, guess, "guess", "127.0.0.1:1"); !errors.Is(err, join.ErrUnknownToken) && !errors.Is(err, join.ErrUnreachable) {
					t.Errorf("a guessed token: %v", err)
				}
			}
		})
	}
	cross(t, ctx, a, b, 5)
	guesses.Wait()
	if _, err := join.Request(ctx, key, token, "late", "127.0.0.1:1"); !errors.Is(err, join.ErrExpiredToken) {
		t.Errorf("an expired token: %v", err)
	}
	used, err := join.ParseToken(lockstep(t, ctx, a, 0, "invite", "--role", "learner").Stdout)
	must(t, err)
	friend, err := transport.NewIdentity()
	must(t, err)
	if _, err := join.Request(ctx, friend, used, "friend", "127.0.0.1:1"); err != nil {
		t.Errorf("a good token: %v", err)
	}
	if _, err := join.Request(ctx, key, used, "thief", "127.0.0.1:1"); !errors.Is(err, join.ErrUsedToken) {
		t.Errorf("a used token: %v", err)
	}
	for i, n := range c.Nodes {
		unharmed(t, n, pids[i])
		if fds, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", n.PID())); err == nil && len(fds) > 400 {
			t.Errorf("%s has %d files open", n.Name, len(fds))
		}
	}
}
