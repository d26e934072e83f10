package alerts

import (
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

func (w *world) useRelay(address string, key, secret byte) {
	w.command(command.RelayCmd{Relay: command.Relay{Address: address, Key: id.Node{key}, Secret: [32]byte{secret}}})
}

func serving(n id.Node, url string) command.NodeCmd {
	return command.NodeCmd{Op: command.NodeSetPublicURL, Record: command.NodeRecord{ID: n, PublicURL: url}}
}

func (w *world) serveOnC(url string) {
	w.Apply(meta.Envelope{Node: nodeC, Session: id.Session{3}, Sequence: 1}, serving(nodeC, url))
}

func TestDroppedRelay(t *testing.T) {
	w := newWorld(t)
	w.open()
	w.useRelay("ours:443", 1, 1)
	w.useRelay("ours:443", 1, 2)
	w.expect()
	w.useRelay("theirs:443", 2, 2)
	w.expect("lockstep relay rotate")
	w.command(command.RelayCmd{})
	w.expect(`"a" removed or replaced the relay at "ours:443"`, "theirs:443")
}

func TestSecondSite(t *testing.T) {
	const lan1, lan2, lan3 = "https://10.0.0.1:7417", "https://10.0.0.2:7417", "https://10.0.0.3:7417"
	const ours, theirs = "https://a.example.org", "https://b.example.org"
	reported := []string{`"a" began to serve links`}
	for name, tt := range map[string]struct {
		other, old, next string
		want             []string
	}{
		"first":          {"", "", ours, nil},
		"second":         {ours, "", theirs, reported},
		"second at home": {lan1, "", lan2, reported},
		"wider audience": {ours, lan1, theirs, reported},
		"new address":    {lan1, lan2, lan3, nil},
		"never chosen":   {ours, "", lan1, nil},
		"off":            {ours, theirs, "", nil},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.serveOnC(tt.other)
			w.command(serving(w.Self, tt.old))
			w.open()
			w.command(serving(w.Self, tt.next))
			w.expect(tt.want...)
		})
	}
}

func TestRelayAndSiteInSnapshot(t *testing.T) {
	w := newWorld(t)
	w.useRelay("ours:443", 1, 1)
	w.serveOnC("https://a.example.org")
	v := w.Machine.View()
	defer v.Close()
	before, err := takeInventory(v)
	w.must(err)
	w.command(command.RelayCmd{})
	w.command(serving(w.Self, "https://b.example.org"))
	w.open()
	w.service.beforeSnapshot = before
	w.Machine.AfterSnapshot()
	w.expect("ours:443", `"a" began to serve links`)
}
