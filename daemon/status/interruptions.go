package status

import (
	"context"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

const (
	tickInterval = 500 * time.Millisecond
	// minSuspension is the shortest pause that is reported if its cause is known.
	minSuspension = 900 * time.Millisecond
	// minStall is the shortest unexplained pause that is reported. A busy machine
	// routinely delays a process for a few seconds.
	minStall = 10 * time.Second
	// signalWait is how long a late tick waits for the SIGCONT that would explain it.
	signalWait = time.Second
	// minDisconnection is the shortest loss of contact that is reported. It is longer
	// than a peer's restart but shorter than the heartbeat timeout.
	minDisconnection = 3 * time.Second
	// reconnectGrace is how long after a pause a loss of contact is attributed to it.
	reconnectGrace = 15 * time.Second
	// catchUpDelay is how long it may take to learn of commits missed during an interruption.
	catchUpDelay = 2 * time.Second
)

// uptime is the time since boot, and the part of it that the machine slept.
type uptime struct{ total, slept time.Duration }

// processStart stands in for the boot time if the system does not report one.
var processStart = time.Now()

// interruption is a period in which this node could not sync.
type interruption struct {
	from, to time.Time
	code     reason.Code
	nodes    []string // unreachable voters
}

// Interruptions detects when the process was paused, and when the node lost
// contact with both the leader and a majority of voters. It remembers the most
// recent occurrence of each.
type Interruptions struct {
	uptime  func() uptime
	now     func() time.Time
	resumed chan os.Signal // receives SIGCONT; capacity 1

	mu            sync.Mutex // guards the fields below
	lastTick      uptime
	pause         interruption
	disconnection interruption
	hadLeader     bool
	isolatedSince time.Time // zero while connected
	unreachable   []string  // voters that were offline since isolatedSince
	lastInSync    time.Time
}

// NewInterruptions returns a detector. Call Run to start it.
func NewInterruptions() *Interruptions {
	return &Interruptions{uptime: readUptime, now: time.Now, resumed: make(chan os.Signal, 1), lastTick: readUptime()}
}

// Run checks for pauses until ctx is done.
func (in *Interruptions) Run(ctx context.Context) error {
	defer notifyResumed(in.resumed)()
	ticker := time.NewTicker(tickInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
			in.tick()
		}
	}
}

// tick records a pause if too much time has passed since the previous tick.
func (in *Interruptions) tick() {
	in.mu.Lock()
	defer in.mu.Unlock()
	up, now := in.uptime(), in.now()
	elapsed, slept := up.total-in.lastTick.total, up.slept-in.lastTick.slept
	in.lastTick = up
	suspended := false
	select {
	case <-in.resumed:
		suspended = true
	default:
		if elapsed-slept >= minSuspension {
			// A resumed process can run briefly before SIGCONT is delivered.
			select {
			case <-in.resumed:
				suspended = true
			case <-time.After(signalWait):
			}
			// Do not count this wait as a pause, unless another pause prolonged it.
			if after := in.uptime(); after.total-up.total < signalWait+minSuspension {
				in.lastTick = after
			}
		}
	}
	var code reason.Code
	switch {
	case slept >= minSuspension:
		code = reason.MachineSlept
	case suspended && elapsed >= minSuspension:
		code = reason.DaemonSuspended
	case elapsed >= minStall:
		code = reason.DaemonStarved
	default:
		return
	}
	in.pause = interruption{from: now.Add(-elapsed), to: now, code: code}
}

// observeCluster records which nodes are reachable. It relies on heartbeats,
// because Raft can take several seconds longer to notice a lost leader.
func (in *Interruptions) observeCluster(leaderOnline bool, voters []api.ClusterMember) {
	var offline []string
	var lastSeen time.Time
	for _, v := range voters {
		if v.Online {
			continue
		}
		offline = append(offline, v.Name)
		if v.LastSeen != nil && v.LastSeen.After(lastSeen) {
			lastSeen = *v.LastSeen
		}
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	switch {
	case leaderOnline:
		if now := in.now(); !in.isolatedSince.IsZero() && now.Sub(in.isolatedSince) >= minDisconnection {
			in.disconnection = interruption{from: in.isolatedSince, to: now, code: reason.Disconnected, nodes: in.unreachable}
		}
		in.hadLeader = true
		in.isolatedSince = time.Time{}
		in.unreachable = nil
	case in.hadLeader && 2*len(offline) >= len(voters) && !lastSeen.IsZero():
		if in.isolatedSince.IsZero() {
			in.isolatedSince = lastSeen
		}
		in.unreachable = append(in.unreachable, offline...)
		slices.Sort(in.unreachable)
		in.unreachable = slices.Compact(in.unreachable)
	}
}

// observeInSync records that all folders are in sync.
func (in *Interruptions) observeInSync() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.lastInSync = in.now()
}

// reasons describes the latest interruption and whether the node has caught up.
// It returns nil if there was none within noticePeriod.
func (in *Interruptions) reasons(list []api.FolderStatus) []*reason.Reason {
	in.mu.Lock()
	defer in.mu.Unlock()
	last := in.pause
	if d := in.disconnection; d.to.After(last.to) && d.from.After(last.to.Add(reconnectGrace)) {
		last = d
	}
	age := in.now().Sub(last.to)
	if last.to.IsZero() || age > noticePeriod {
		return nil
	}
	out := []*reason.Reason{{Code: last.code, Nodes: last.nodes, Seconds: int64(last.to.Sub(last.from).Seconds()), Time: last.to}}

	busy, incoming, outgoing := age < catchUpDelay, 0, 0
	for _, f := range list {
		switch f.State {
		case api.StateOffline, api.StateScanning, api.StateSyncing:
			busy = true
			incoming += max(0, f.PendingFiles-len(f.Blocked))
			outgoing += f.LocalChanges
		}
	}
	// Once the folders have been in sync, further work is unrelated to the interruption.
	if !busy || !in.lastInSync.Before(last.to.Add(catchUpDelay)) {
		return append(out, reason.New(reason.CaughtUp))
	}
	out = append(out, reason.New(reason.CatchingUp))
	if incoming > 0 {
		out = append(out, &reason.Reason{Code: reason.Receiving, Count: incoming})
	}
	if outgoing > 0 {
		out = append(out, &reason.Reason{Code: reason.Ingesting, Count: outgoing})
	}
	return out
}
