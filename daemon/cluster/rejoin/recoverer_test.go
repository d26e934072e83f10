package rejoin

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/cluster/join"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/level"
)

// restoredVoter is a home with a pending rejoin, and the members that it can ask.
type restoredVoter struct {
	t       *testing.T
	home    home.Dir
	next    *transport.Identity
	members []join.Member

	mu    sync.Mutex
	asked []string // the names of the members that were asked for admission; guarded by mu
}

var testCluster = id.Cluster{1}

func newRestoredVoter(t *testing.T) *restoredVoter {
	t.Helper()
	v := &restoredVoter{t: t, home: home.Dir(t.TempDir())}
	if _, err := createIdentity(v.home.IdentityDir()); err != nil {
		t.Fatal(err)
	}
	var err error
	v.next, err = Begin(v.home, "restored")
	if err != nil {
		t.Fatal(err)
	}
	return v
}

// scriptedMember answers join requests as a member without a leader does.
type scriptedMember struct {
	join.StatusReporter // Only Standing is called.
	status              join.MemberStatus
	admit               func() error
	stop                func()
}

func (m *scriptedMember) Standing(id.Node) (join.MemberStatus, error) { return m.status, nil }

func (m *scriptedMember) Admit(context.Context, id.Node, join.AdmitRequest) (join.Response, error) {
	return join.Response{}, m.admit()
}

type nobody struct{}

func (nobody) Nodes() []id.Node      { return nil }
func (nobody) IsMember(id.Node) bool { return false }

// addMember starts a member that reports status, and answers a request for admission with the result of admit.
func (v *restoredVoter) addMember(name string, status join.MemberStatus, admit func() error) *scriptedMember {
	v.t.Helper()
	identity, err := transport.NewIdentity()
	if err != nil {
		v.t.Fatal(err)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		v.t.Fatal(err)
	}
	member := &scriptedMember{status: status}
	member.admit = func() error {
		v.mu.Lock()
		defer v.mu.Unlock()
		v.asked = append(v.asked, name)
		return admit()
	}
	network := transport.New(transport.Options{Identity: identity, Listener: listener, Members: nobody{}})
	server := join.NewServer(join.ServerOptions{Listener: network.JoinListener(), Cluster: testCluster, Admit: member})
	ctx, cancel := context.WithCancel(v.t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { _ = network.Run(ctx) })
	wg.Go(func() { _ = server.Run(ctx) })
	member.stop = func() {
		cancel()
		wg.Wait()
	}
	v.t.Cleanup(member.stop)
	v.members = append(v.members, join.Member{ID: identity.ID(), Addresses: []string{listener.Addr().String()}})
	return member
}

// attempt tries once to rejoin, as a process that has just started, and checks whom that has asked.
func (v *restoredVoter) attempt(ctx context.Context, want ...string) error {
	v.t.Helper()
	cfg := home.Config{Cluster: testCluster, Level: level.Floor, Advertise: "127.0.0.1:1"}
	node := &stoppedNode{home: v.home, cfg: cfg, log: slog.New(slog.DiscardHandler)}
	_, err := node.requestAdmission(ctx, v.next, v.members)
	v.mu.Lock()
	defer v.mu.Unlock()
	if !slices.Equal(v.asked, want) {
		v.t.Fatalf("asked %q for admission, want %q; error: %v", v.asked, want, err)
	}
	v.asked = nil
	return err
}

func leaderless(applied uint64) join.MemberStatus {
	return join.MemberStatus{Member: true, NoLeader: true, Applied: applied}
}

func noQuorum() error { return join.ErrUnavailable }

// A first attempt is interrupted, perhaps during a request, and the daemon continues the rejoin. The member
// that was asked does not answer while it recovers the cluster.
func TestNextProcessWaitsForRecoverer(t *testing.T) {
	t.Parallel()
	v := newRestoredVoter(t)
	interrupted, interrupt := context.WithCancel(t.Context())
	b := v.addMember("b", leaderless(8), func() error {
		interrupt()
		return join.ErrUnavailable
	})
	v.addMember("c", leaderless(7), noQuorum)
	_ = v.attempt(interrupted, "b")

	b.stop()
	if err := v.attempt(t.Context()); !errors.Is(err, errRecovererSilent) {
		t.Errorf("got %v, want %v", err, errRecovererSilent)
	}
}

// A member that has recovered the cluster needs a moment to lead it. The others would recover it once more.
func TestRecoveredMemberIsAskedAlone(t *testing.T) {
	t.Parallel()
	v := newRestoredVoter(t)
	v.addMember("b", leaderless(8), noQuorum)
	v.addMember("c", join.MemberStatus{Lost: true, NoLeader: true, Recoveries: 1, Applied: 8}, noQuorum)
	_ = v.attempt(t.Context(), "c")
	_ = v.attempt(t.Context(), "c")
}

func TestRefusalDoesNotHoldUpOtherMembers(t *testing.T) {
	t.Parallel()
	v := newRestoredVoter(t)
	v.addMember("b", join.MemberStatus{Former: true, Recoveries: 1}, func() error { return join.ErrRemoved })
	v.addMember("c", leaderless(7), noQuorum)
	_ = v.attempt(t.Context(), "b", "c")
}

// A member that cannot admit the node may be cut off from a working cluster.
func TestTurnPassesToAnotherMember(t *testing.T) {
	t.Parallel()
	for name, age := range map[string]time.Duration{"later": recoveryWait, "clock set back": -time.Hour} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			v := newRestoredVoter(t)
			v.addMember("b", leaderless(8), noQuorum)
			v.addMember("c", leaderless(8), noQuorum)
			v.gaveTurn(v.members[0].ID, age)
			_ = v.attempt(t.Context(), "c")
			_ = v.attempt(t.Context(), "c")
		})
	}
}

func TestMemberWithLeaderHasFirstTurn(t *testing.T) {
	t.Parallel()
	v := newRestoredVoter(t)
	for _, name := range []string{"b", "c", "d"} {
		v.addMember(name, leaderless(8), noQuorum)
	}
	v.addMember("e", join.MemberStatus{Member: true, Applied: 8}, noQuorum)
	for range 10 { // The answers arrive in any order.
		v.gaveTurn(id.Node{2}, recoveryWait)
		_ = v.attempt(t.Context(), "e")
	}
}

func TestNobodyIsAskedIfTurnCannotBeRecorded(t *testing.T) {
	t.Parallel()
	v := newRestoredVoter(t)
	v.addMember("b", leaderless(8), noQuorum)
	if err := os.Mkdir(recovererFile(v.home), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := v.attempt(t.Context()); !errors.Is(err, errTurnNotRecorded) {
		t.Errorf("got %v, want %v", err, errTurnNotRecorded)
	}
}

// A recovery by a member that is behind would leave the others unable to follow.
func TestTurnStaysWithMostUpToDateMember(t *testing.T) {
	t.Parallel()
	v := newRestoredVoter(t)
	v.addMember("b", leaderless(8), noQuorum)
	v.addMember("c", leaderless(7), noQuorum)
	v.gaveTurn(v.members[0].ID, recoveryWait)
	_ = v.attempt(t.Context(), "b")
}

func TestInviteOverridesTurnOfMemberThatItOmits(t *testing.T) {
	t.Parallel()
	v := newRestoredVoter(t)
	v.addMember("c", leaderless(7), noQuorum)
	v.gaveTurn(id.Node{2}, 0)
	_ = v.attempt(t.Context(), "c")
}

// gaveTurn records that the turn of member began age ago.
func (v *restoredVoter) gaveTurn(member id.Node, age time.Duration) {
	v.t.Helper()
	var none recoverer
	if err := none.choose(v.home, member, time.Now().Add(-age)); err != nil {
		v.t.Fatal(err)
	}
}
