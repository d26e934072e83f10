package e2e

import (
	"testing"
	"time"

	"github.com/godbus/dbus/v5"
	"github.com/godbus/dbus/v5/prop"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
)

// The test plays NetworkManager, and the session's bus stands for the system's.
func TestDesktopPausesOnAMeteredConnection(t *testing.T) {
	const (
		name                   = "org.freedesktop.NetworkManager"
		yes, guessYes, guessNo = 1, 3, 4
	)
	d := newDesktop(t, testContext(t, 3*time.Minute))
	p := newPauseTest(t, func(o *harness.Options) {
		o.Env = append(o.Env, "DBUS_SYSTEM_BUS_ADDRESS=unix:path="+d.path("run/bus"))
	})
	lockstep(t, p.ctx, p.friend, 0, "config", "set", "pause_on_metered", "false")
	p.run(0, "", "config", "set", "pause_on_metered", "true")

	manager, err := prop.Export(d.bus, "/org/freedesktop/NetworkManager", prop.Map{name: {
		"Metered":           {Value: uint32(0), Emit: prop.EmitTrue},
		"PrimaryConnection": {Value: dbus.ObjectPath("/"), Emit: prop.EmitTrue},
	}})
	must(t, err)
	connect := func(network string, metered uint32) {
		path := dbus.ObjectPath("/" + network)
		_, err := prop.Export(d.bus, path, prop.Map{name + ".Connection.Active": {"Uuid": {Value: network}}})
		must(t, err)
		manager.SetMust(name, "PrimaryConnection", path)
		manager.SetMust(name, "Metered", metered)
	}

	t.Log("NetworkManager starts after the daemon")
	connect("phone", guessYes)
	_, err = d.bus.RequestName(name, 0)
	must(t, err)
	p.await(api.PausedByMetered, api.PausedByMetered)
	p.run(0, "while the connection is metered", "status")
	connect("home", guessNo)
	p.await("", "")
	connect("phone", guessYes)
	p.await(api.PausedByMetered, api.PausedByMetered)

	t.Log("resume holds for one connection")
	p.run(0, "", "resume")
	p.restart()
	p.await("", "")
	connect("train", yes)
	p.await(api.PausedByMetered, api.PausedByMetered)

	p.run(0, "", "config", "set", "pause_on_metered", "false")
	p.await("", "")
	p.run(0, "", "config", "set", "pause_on_metered", "true")
	p.await(api.PausedByMetered, api.PausedByMetered)
	_, err = d.bus.ReleaseName(name)
	must(t, err)
	p.await("", "")
}
