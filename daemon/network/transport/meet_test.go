package transport

import (
	"bytes"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// password is a Proofs in which one word proves membership.
type password struct {
	members *members
	known   atomic.Bool
}

var word = []byte("open sesame")

func (p *password) Own() []byte {
	if p.known.Load() {
		return word
	}
	return nil
}

func (p *password) Issue(id.Node) []byte  { return p.Own() }
func (p *password) Collect(b []byte) bool { return bytes.Equal(b, word) && !p.known.Swap(true) }
func (p *password) Wanted() bool          { return true }

func (p *password) Accept(n id.Node, proof []byte) error {
	if !bytes.Equal(proof, word) {
		return ErrNotMember
	}
	p.members.set(n, "")
	return nil
}

// startAlone runs a transport that knows no other members.
func startAlone(t *testing.T, hasProof bool) (*Transport, *password) {
	p := &password{members: &members{}}
	p.known.Store(hasProof)
	return start(t, p.members, func(o *Options) { o.Proofs = p }), p
}

func waitUntilTrue(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for deadline := time.Now().Add(testWait); !ok(); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}

// The newcomer knows the absentee, which has never heard of it. Only one of them has the other's address.
func TestMembersThatHaveNeverMet(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"the newcomer dials", "it has a known address", "it is discovered"} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			newcomer, newcomerProofs := startAlone(t, true)
			absentee, absenteeProofs := startAlone(t, false)
			newcomerProofs.members.set(absentee.Self(), "")
			switch how {
			case "the newcomer dials":
				newcomerProofs.members.set(absentee.Self(), absentee.ListenAddr().String())
			case "it has a known address":
				absenteeProofs.members.set(id.Node{1}, newcomer.ListenAddr().String())
			case "it is discovered":
				absentee.Meet(newcomer.ListenAddr().String())
			}
			waitUntilTrue(t, "a session", func() bool { return absentee.Link(newcomer.Self()).Route == Direct })
			waitUntilTrue(t, "the statements", absenteeProofs.known.Load)
		})
	}
}

func TestStrangersGetNoProof(t *testing.T) {
	t.Parallel()
	member, _ := startAlone(t, true)
	stranger := newTestIdentity(t)
	c, err := DialKey(t.Context(), stranger, member.ListenAddr().String(), member.Self(), ProtoMeet)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Write([]byte("\x00\x05guess")); err != nil {
		t.Fatal(err)
	}
	if proof, err := readProof(c); err != nil || len(proof) > 0 || member.IsMember(stranger.ID()) {
		t.Errorf("got proof %q, error %v, member %v", proof, err, member.IsMember(stranger.ID()))
	}
}

func FuzzReadProof(f *testing.F) {
	f.Add([]byte("\x00\x02ab"))
	f.Add(append([]byte{0x10, 1}, make([]byte, MaxProof+1)...))
	f.Fuzz(func(t *testing.T, data []byte) {
		if proof, _ := readProof(bytes.NewReader(data)); len(proof) > MaxProof {
			t.Errorf("read %d bytes", len(proof))
		}
	})
}
