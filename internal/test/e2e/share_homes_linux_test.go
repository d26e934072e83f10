package e2e

import (
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

// Both machines have the same private address behind their routers, so the owner's mapped port is the only way between them.
func TestShareBetweenTwoHomes(t *testing.T) {
	const warning = "only from this network"
	w := newInternet(t)
	nas, router := w.hostAtHome("nas", api.ProtocolUPnP)
	laptop := w.hostBehindNAT("laptop")
	invite := func(name string) (token, advice string) {
		r := lockstep(t, w.ctx, nas.Node, 0, "share", "add", folderName, name, "--write")
		return strings.TrimSpace(r.Stdout), strings.Join(strings.Fields(r.Stderr), " ")
	}

	w.start(nas)
	if _, advice := invite("early"); !strings.Contains(advice, warning) {
		t.Errorf("no warning although no port is mapped: %s", advice)
	}
	must(t, nas.Stop(w.ctx))
	router.start()
	must(t, nas.Start(w.ctx))
	w.waitMapping(nas, reason.PortMapped.Code())
	token, advice := invite("friend")
	if strings.Contains(advice, warning) {
		t.Errorf("needless warning: %s", advice)
	}

	w.create(laptop, "init")
	w.run(laptop.namespace, binary, "--home", laptop.Home, "share", "accept", token, laptop.Tree)
	w.checkSync("after accepting", nas, laptop)

	// The guest cannot be told of a new port, so it depends on getting the same one.
	must(t, nas.Stop(w.ctx))
	router.stop()
	router.start()
	must(t, nas.Start(w.ctx))
	w.checkSync("after the owner and its router restarted", nas, laptop)

	must(t, laptop.Stop(w.ctx))
	must(t, laptop.Start(w.ctx))
	w.checkSync("after the guest restarted", nas, laptop)
}
