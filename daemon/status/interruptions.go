package status

import (
	"context"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/internal/slowclock"
)

const (
	// tickInterval is the time between checks for a pause. A pause is measured from one check to the next, so its
	// reported length can be too long by this much.
	tickInterval = slowclock.Period
	// minSuspension is the shortest pause that is reported if its cause is known.
	minSuspension = 900 * time.Millisecond
	// minStall is the shortest unexplained pause that is reported. A busy machine
	// routinely delays a process for a few seconds.
	minStall = 10 * time.Second
	// signalWait is how long a resumed process can run before SIGCONT is delivered.
	signalWait = time.Second
	// minDisconnection is the shortest loss of contact that is reported. It is long enough to hide the restart of a
	// peer, and short enough to include every loss that was noticed through the heartbeat timeout.
	minDisconnection = 3 * time.Second
	// reconnectGrace is how long after a pause a loss of contact counts as an effect of the pause. The status then
	// reports the pause, which is the real cause.
	reconnectGrace = 15 * time.Second
	// catchUpDelay is how long the node may need, after an interruption, to learn of the commits that it has missed.
	// Until then, idle folders do not prove that it has caught up.
	catchUpDelay = 2 * time.Second
)

// uptime is the time since boot, and the part of it that the machine slept.
type uptime struct{ total, slept time.Duration }

// processStart stands in for the boot time if the system does not report one.
var processStart = time.Now()

// interruption is a period in which this node could not sync.
type interruption struct {
	from, to time.Time
	what     string // the start of a sentence
}

// The kinds of pause.
const (
	machineSlept    = "this machine slept"
	daemonSuspended = "this daemon was suspended"
	daemonStarved   = "this daemon got no CPU time"
)

// Interruptions detects when the process was paused, and when the node lost
// contact with both the leader and a majority of voters. It remembers the most
// recent occurrence of each.
type Interruptions struct {
	uptime func() uptime
	now    func() time.Time

	mu            sync.Mutex // guards the fields below
	lastTick      uptime
	gap           interruption // the latest time between ticks that could hold a suspension
	pause         interruption
	disconnection interruption
	hadLeader     bool
	isolatedSince time.Time // zero while connected
	unreachable   []string  // voters that were offline since isolatedSince
	lastInSync    time.Time
}

// NewInterruptions returns a detector. Call Run to start it.
func NewInterruptions() *Interruptions {
	return &Interruptions{uptime: readUptime, now: time.Now, lastTick: readUptime()}
}

// Run checks for pauses until ctx is done.
func (in *Interruptions) Run(ctx context.Context) error {
	resumed := make(chan os.Signal, 1)
	defer notifyResumed(resumed)()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-slowclock.After(tickInterval):
			in.tick()
		case <-resumed:
			in.noteResumed()
		}
	}
}

// tick records a pause if the machine has slept, or too much time has passed since the previous tick.
func (in *Interruptions) tick() {
	in.mu.Lock()
	defer in.mu.Unlock()
	up, now := in.uptime(), in.now()
	elapsed, slept := up.total-in.lastTick.total, up.slept-in.lastTick.slept
	in.lastTick = up
	if elapsed < minSuspension {
		return
	}
	in.gap = interruption{from: now.Add(-elapsed), to: now}
	switch {
	case slept >= minSuspension:
		in.gap.what = machineSlept
	case elapsed >= minStall:
		in.gap.what = daemonStarved
	default:
		return
	}
	in.pause = in.gap
}

// noteResumed handles SIGCONT. If a gap between ticks has just ended, and the machine was not asleep during it, the
// signal shows that the process was suspended, for example with Ctrl-Z.
func (in *Interruptions) noteResumed() {
	in.tick()
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.gap.what != machineSlept && in.now().Sub(in.gap.to) <= signalWait {
		in.gap.what = daemonSuspended
		in.pause = in.gap
	}
}

// refresh records a pause that has only just ended, so that the first status after the pause mentions it. If the pause
// has no known cause yet, refresh waits up to signalWait for a SIGCONT. A suspended process would otherwise be reported
// as starved by a busy machine.
func (in *Interruptions) refresh() {
	in.tick()
	in.mu.Lock()
	gap := in.gap
	in.mu.Unlock()
	if gap.what == daemonStarved {
		time.Sleep(min(signalWait, signalWait-in.now().Sub(gap.to)))
	}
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
			in.disconnection = interruption{from: in.isolatedSince, to: now, what: render.Nodes(in.unreachable) + " could not be reached"}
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
	lasted := render.Duration(last.to.Sub(last.from))
	out := []*reason.Reason{reason.Sayingf("%s for %s until %s", last.what, lasted, last.to.Local().Format(time.TimeOnly))}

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
		return append(out, reason.Saying("this machine has caught up"))
	}
	out = append(out, reason.Saying("this machine is catching up"))
	if incoming > 0 {
		out = append(out, reason.Receiving(incoming))
	}
	if outgoing > 0 {
		out = append(out, reason.Ingesting(outgoing))
	}
	return out
}
