package e2e

import (
	"fmt"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
)

// A phone that an earlier release has paired goes on as a device without a person.
func TestOldReleasePhone(t *testing.T) {
	r := newReleaseTest(t, 3*time.Minute)
	c := r.start(r.old, r.old)
	server := linkOwner{t, r.ctx, c.Nodes[0]}
	s := &theftScene{server: server, works: make(map[string]func() bool)}
	writeFile(t, server.node, "plan.txt", []byte("ours"))
	s.local = server.serveBehindProxy(theftOrigin)
	r.run(server.node, "machine", "set", server.node.Name, "server=true")
	phone := s.pair(decode[api.Pairing](t, r.run(server.node, "device", "add", "phone", "--write", folderName, "--json")))
	s.linkWith(phone)
	for _, n := range c.Nodes {
		r.install(n, binary)
		must(t, harness.Until(r.ctx, "the phone and its link", s.allWork))
	}
	r.finish(server.node)

	server.expectWords(0, "person add sam --write "+folderName)
	s.addOn(server, "sam", "phone")
	phone.change(200, `"action":"save","path":"later.txt","text":"from the old phone"`)
	waitContent(t, r.ctx, treePath(c.Nodes[1], "later.txt"), "from the old phone")
	must(t, s.allWork())
	server.expectWords(0, "device rm phone", "revoked the device phone and its 1 link")
}

func (s *theftScene) allWork() error {
	for name, works := range s.works {
		if !works() {
			return fmt.Errorf("%s does not work", name)
		}
	}
	return nil
}
