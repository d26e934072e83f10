package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/lockstep-sync/lockstep/internal/bench/floor"
)

// floorTool measures package floor, which this program serves when started with floorVerb.
type floorTool struct{}

const floorVerb = "serve-floor"

func (floorTool) name() string    { return "floor" }
func (floorTool) missing() string { return "" }

func (floorTool) start(ctx context.Context, _ *bench, dir string, n int) (session, error) {
	p, err := newOneShot(dir, n)
	if err != nil {
		return nil, err
	}
	port, err := freePort()
	if err != nil {
		return nil, err
	}
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	s := &floorSession{oneShot: p, address: fmt.Sprintf("127.0.0.1:%d", port)}
	if s.d, err = startDaemon(dir, "log", nil, append([]string{self, floorVerb, s.address}, p.dirs...)...); err != nil {
		return nil, err
	}
	return s, waitForPort(ctx, port)
}

type floorSession struct {
	*oneShot
	d       *daemon
	address string
}

func (s *floorSession) call(ctx context.Context, verb string, args ...string) error {
	c, err := net.Dial("tcp", s.address)
	if err != nil {
		return err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()
	var a floor.Response
	err = errors.Join(json.NewEncoder(c).Encode(floor.Request{Verb: verb, Args: args}), json.NewDecoder(c).Decode(&a))
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case err == nil && a.Err != "":
		return errors.New(a.Err)
	}
	return err
}

func (s *floorSession) push(ctx context.Context, paths ...string) (bool, error) {
	return true, s.call(ctx, "push", paths...)
}

func (s *floorSession) checkpoint(ctx context.Context, name string) error {
	return s.call(ctx, "keep", name)
}

func (s *floorSession) revert(ctx context.Context, name string) (bool, error) {
	return true, s.call(ctx, "revert", name)
}

func (s *floorSession) idle(ctx context.Context, d time.Duration) error {
	return s.call(ctx, "idle", d.String())
}

func (s *floorSession) used() []usage { return []usage{s.d.usage()} }

func (s *floorSession) close() error {
	s.d.stop()
	return nil
}
