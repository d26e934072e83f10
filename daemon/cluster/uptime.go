package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/lockstep-sync/lockstep/internal/atomicfile"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/slowclock"
	"github.com/lockstep-sync/lockstep/meta/raftnode/voters"
)

// uptimeSaveInterval is long so that an idle disk can spin down. After a crash, the time since the
// last save counts as downtime.
const uptimeSaveInterval = 6 * time.Hour

// A node would make a good server if it is on for serverAwake percent of the time, and spends serverStranded
// percent on without a quorum. The first condition rules out a laptop that travels.
const (
	serverAwake    = 80
	serverStranded = 10
)

// measurements is the content of the file. Release 0.3.1 reads the embedded part, and ignores the rest.
type measurements struct {
	voters.Uptime
	// Awake measures the time that the node ran, and Stranded the time that it ran without a quorum.
	Awake    voters.Uptime `json:"awake"`
	Stranded voters.Uptime `json:"stranded"`
}

// UptimeOptions holds the dependencies of an UptimeMeter.
type UptimeOptions struct {
	// Path is the file that keeps the measurement across restarts.
	Path string
	// Peers returns the other members.
	Peers  func() []id.Node
	Online func(id.Node) bool
	// HasQuorum reports whether this node can commit. Only Run calls it.
	HasQuorum func() bool
	Log       *slog.Logger
}

// UptimeMeter measures this node's uptime, which the leader uses to choose voters.
type UptimeMeter struct {
	opts       UptimeOptions
	uptime     measurements // owned by Run
	percent    atomic.Int64
	oftenAlone atomic.Bool
}

// NewUptimeMeter continues the saved measurement. It starts a new one if the file is missing or
// unreadable.
func NewUptimeMeter(opts UptimeOptions) *UptimeMeter {
	m := &UptimeMeter{opts: opts}
	data, err := atomicfile.ReadSmall(opts.Path)
	if err == nil {
		m.uptime, err = decodeUptime(data)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		opts.Log.Warn("ignoring the saved uptime", "path", opts.Path, "error", err)
	}
	m.sample(condition{})
	return m
}

func decodeUptime(data []byte) (measurements, error) {
	var u measurements
	if err := json.Unmarshal(data, &u); err != nil {
		return measurements{}, err
	}
	return u, nil
}

// Percent returns the uptime, from 0 to 100. It is safe for concurrent use.
func (m *UptimeMeter) Percent() int { return int(m.percent.Load()) }

// OftenAlone reports whether the node is nearly always on, but often has no quorum. It is safe for concurrent use.
func (m *UptimeMeter) OftenAlone() bool { return m.oftenAlone.Load() }

// Run measures until ctx is done. It must be called at most once, and always returns nil.
func (m *UptimeMeter) Run(ctx context.Context) error {
	sample := slowclock.After(voters.SampleInterval)
	save := time.Tick(uptimeSaveInterval)
	for {
		select {
		case <-sample:
			sample = slowclock.After(voters.SampleInterval)
			// A node that reaches none of several peers is of no use as a voter. With a single
			// peer, it cannot tell which of the two is away.
			peers := m.opts.Peers()
			available := len(peers) < 2 || slices.ContainsFunc(peers, m.opts.Online)
			m.sample(condition{awake: true, available: available, stranded: !m.opts.HasQuorum()})
		case <-save:
			m.save()
		case <-ctx.Done():
			m.save()
			return nil
		}
	}
}

// condition describes the time since the last sample. The zero value means that the node was off.
type condition struct{ awake, available, stranded bool }

func (m *UptimeMeter) sample(c condition) {
	now := time.Now()
	m.uptime.Observe(now, c.available)
	m.uptime.Awake.Observe(now, c.awake)
	m.uptime.Stranded.Observe(now, c.stranded)
	m.oftenAlone.Store(m.uptime.Awake.Percent() >= serverAwake && m.uptime.Stranded.Percent() >= serverStranded)
	m.percent.Store(int64(m.uptime.Percent()))
}

func (m *UptimeMeter) save() {
	if m.Percent() == 0 && m.uptime.Awake.Percent() == 0 {
		return // no different from a new node
	}
	data, err := json.Marshal(m.uptime)
	if err == nil {
		err = atomicfile.Write(m.opts.Path, append(data, '\n'), 0o600)
	}
	if err != nil {
		m.opts.Log.Warn("cannot save this node's uptime", "error", err)
	}
}
