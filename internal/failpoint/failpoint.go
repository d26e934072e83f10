// Package failpoint lets tests inject faults at named points in the code. When none is armed, a
// failpoint costs one atomic load, so failpoints stay in release builds.
//
// Arm failpoints with [Set], or with an environment variable such as
// LOCKSTEP_FAILPOINTS="queue.synced=kill@3,stage.fsync=error". The actions are:
//
//   - error: Hit returns ErrInjected.
//   - kill: the process dies by SIGKILL, without running deferred calls.
//   - stop: the process suspends itself until it receives SIGCONT (Linux only).
//   - slow: Hit sleeps for 300 ms.
//   - off: the failpoint is disarmed.
//
// The suffix @N limits the action to the Nth hit, counting from 1. Names have the form
// component.point, in lower case.
package failpoint

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Env is the environment variable that arms failpoints at startup.
const Env = "LOCKSTEP_FAILPOINTS"

// ErrInjected is wrapped by the result of the "error" action.
var ErrInjected = errors.New("injected failure")

var (
	armed atomic.Int32 // len(points), for the fast path in Hit

	mu     sync.Mutex // guards points
	points = map[string]func() error{}

	// envErr saves the error from parsing Env, which init cannot return.
	envErr error
)

func init() {
	if spec := os.Getenv(Env); spec != "" {
		envErr = Arm(spec)
	}
}

// Check returns an error if Env was malformed. The daemon calls it at startup so that a typo
// cannot make a test pass silently.
func Check() error { return envErr }

// Hit runs the action of the named failpoint, or returns nil if it is not armed. It is safe for
// concurrent use.
func Hit(name string) error {
	if armed.Load() == 0 {
		return nil
	}
	mu.Lock()
	f := points[name]
	mu.Unlock()
	if f == nil {
		return nil
	}
	return f() // The action may block or call Set, so mu is not held.
}

// Set arms the named failpoint with f, which may be called concurrently. A nil f disarms it.
func Set(name string, f func() error) {
	mu.Lock()
	defer mu.Unlock()
	if f == nil {
		delete(points, name)
	} else {
		points[name] = f
	}
	armed.Store(int32(len(points)))
}

// Reset disarms all failpoints.
func Reset() {
	mu.Lock()
	defer mu.Unlock()
	clear(points)
	armed.Store(0)
}

// Arm arms the failpoints in spec, which has the syntax of Env. On error it changes nothing.
func Arm(spec string) error {
	actions := map[string]func() error{}
	for item := range strings.SplitSeq(spec, ",") {
		name, action, ok := strings.Cut(strings.TrimSpace(item), "=")
		if !ok || name == "" {
			return fmt.Errorf("failpoint %q: want NAME=ACTION", item)
		}
		f, err := parseAction(name, action)
		if err != nil {
			return err
		}
		actions[name] = f
	}
	for name, f := range actions {
		Set(name, f)
	}
	return nil
}

func parseAction(name, action string) (func() error, error) {
	verb, at, counted := strings.Cut(action, "@")
	var n uint64
	if counted {
		var err error
		if n, err = strconv.ParseUint(at, 10, 32); err != nil || n == 0 {
			return nil, fmt.Errorf("failpoint %q: count %q must be a positive integer", name, at)
		}
	}
	var f func() error
	switch verb {
	case "off":
		return nil, nil
	case "error":
		f = func() error { return fmt.Errorf("%s: %w", name, ErrInjected) }
	case "kill":
		f = kill
	case "slow":
		f = func() error { time.Sleep(300 * time.Millisecond); return nil }
	case "stop":
		f = stop
	default:
		return nil, fmt.Errorf("failpoint %q: unknown action %q", name, verb)
	}
	if !counted {
		return f, nil
	}
	var hits atomic.Uint64
	return func() error {
		if hits.Add(1) != n {
			return nil
		}
		return f()
	}, nil
}

// kill sends SIGKILL to this process and never returns.
func kill() error {
	if p, err := os.FindProcess(os.Getpid()); err == nil {
		_ = p.Kill()
	}
	select {} // until the signal is delivered
}
