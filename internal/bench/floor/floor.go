// Package floor is benchmark support. It estimates a lower bound for Lockstep's sync times by
// doing only the work that Lockstep's guarantees require. Run it with
//
//	go run ./internal/bench -tools floor,lockstep
//
// It uses the same BLAKE3, zstd and TLS libraries as Lockstep. It is given the changed paths
// and has no conflicts, ignore rules or crash recovery. One process plays all nodes.
//
// The author reads each file once, chunks and hashes it, compresses it into a pack and streams
// it to every receiver over TLS. A receiver verifies the chunks, stages the files and calls
// syncfs once. It renames them into place after the author's pack is durable. As with Lockstep,
// the measurement does not wait for those renames to be fsynced. A rollback replays records
// from the pack.
package floor

import (
	"bytes"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"runtime/debug"
	"strings"
	"sync"
	"time"
)

// Request is a command for Serve. Each connection carries one Request and one Response as JSON.
type Request struct {
	Verb string // push, keep, revert or idle
	Args []string
}

// Response reports the outcome of a Request. Err is empty on success.
type Response struct{ Err string }

type session struct {
	cert        tls.Certificate
	author      author
	restorer    *receiver // restores checkpoints into the author's root
	checkpoints map[string]checkpoint
	failed      chan error // errors from receivers
}

// checkpoint locates one push in the pack.
type checkpoint struct {
	begin, end int64
	paths      []string
}

// Serve handles requests on a TCP address and returns only on failure. The first root is the
// author's, and the others belong to receivers.
func Serve(address string, roots []string) error {
	clearUmask()
	debug.SetGCPercent(400)
	l, err := net.Listen("tcp", address) // listen before a link can take the port
	if err != nil {
		return err
	}
	s, err := newSession(roots)
	if err != nil {
		return err
	}
	for {
		c, err := l.Accept()
		if err != nil {
			return err
		}
		var r Request
		if json.NewDecoder(c).Decode(&r) == nil { // readiness probes send no request
			var a Response
			if err := s.do(r); err != nil {
				a.Err = err.Error()
				select {
				case err = <-s.failed:
					a.Err = err.Error()
				default:
				}
			}
			_ = json.NewEncoder(c).Encode(a) // the client may have disconnected
		}
		c.Close()
	}
}

func newSession(roots []string) (s *session, err error) {
	s = &session{checkpoints: map[string]checkpoint{}, failed: make(chan error, len(roots))}
	s.author.root = roots[0]
	s.author.prev = &sync.Map{}
	if s.author.pack, err = os.Create(roots[0] + ".pack"); err != nil {
		return nil, err
	}
	if s.cert, err = newCertificate(); err != nil {
		return nil, err
	}
	for i, root := range roots {
		v, err := newReceiver(root)
		if err != nil {
			return nil, err
		}
		if i == 0 {
			s.restorer = v
			continue
		}
		l, err := newLink(s.cert)
		if err != nil {
			return nil, err
		}
		s.author.links = append(s.author.links, l)
		go func() { // runs until the link fails or the process exits
			defer l.receiver.Close()
			for {
				err := v.receive(l.receiver)
				if err == nil {
					_, err = l.receiver.Write([]byte{1})
				}
				if err != nil {
					s.failed <- fmt.Errorf("%s: %w", root, err)
					return
				}
			}
		}()
	}
	return s, nil
}

func (s *session) do(r Request) error {
	a := &s.author
	switch r.Verb {
	case "push":
		return a.push(r.Args)
	case "keep":
		s.checkpoints[r.Args[0]] = checkpoint{a.begin, a.end, a.paths}
		return nil
	case "idle":
		d, err := time.ParseDuration(r.Args[0])
		if err != nil {
			return err
		}
		return s.idle(d)
	case "revert":
		k, ok := s.checkpoints[r.Args[0]]
		if !ok {
			break
		}
		var rest bytes.Buffer
		if err := errors.Join(record{kind: kindEnd}.write(&rest, new([]byte)), writeInstall(&rest, k.paths)); err != nil {
			return err
		}
		return s.restorer.receive(io.MultiReader(io.NewSectionReader(a.pack, k.begin, k.end-k.begin), &rest))
	}
	return fmt.Errorf("cannot %s %s", r.Verb, strings.Join(r.Args, " "))
}
