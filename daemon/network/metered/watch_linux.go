package metered

import (
	"context"
	"time"

	"github.com/godbus/dbus/v5"

	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/retry"
)

const (
	service    = "org.freedesktop.NetworkManager"
	root       = "/org/freedesktop/NetworkManager"
	properties = "org.freedesktop.DBus.Properties"

	// Values of NMMetered. NetworkManager guesses so for mobile broadband and the hotspots of Android phones.
	meteredYes      = 1
	meteredGuessYes = 3
)

// Watch reports the connection at first, and whenever it may have changed, until ctx is done.
func Watch(ctx context.Context, report func(Connection)) {
	delays := retry.Doubling(time.Second, time.Hour)
	for {
		_ = follow(ctx, report) // Many machines have no system bus, and that is no fault.
		if ctx.Err() != nil {
			return
		}
		report(Connection{})
		if ctxutil.Sleep(ctx, delays.NextBackOff()) != nil {
			return
		}
	}
}

// follow is Watch for as long as one connection to the bus lasts.
func follow(ctx context.Context, report func(Connection)) error {
	bus, err := dbus.ConnectSystemBus(dbus.WithContext(ctx))
	if err != nil {
		return err
	}
	defer func() { _ = bus.Close() }()
	signals := make(chan *dbus.Signal, 16)
	bus.Signal(signals)
	for _, match := range [][]dbus.MatchOption{
		{dbus.WithMatchSender(service), dbus.WithMatchObjectPath(root), dbus.WithMatchInterface(properties)},
		{dbus.WithMatchMember("NameOwnerChanged"), dbus.WithMatchArg(0, service)},
	} {
		if err := bus.AddMatchSignalContext(ctx, match...); err != nil {
			return err
		}
	}
	// Any local user can send a signal, so it is only a reason to ask.
	for open := true; open; _, open = <-signals {
		present := read(ctx, bus)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		report(present)
	}
	return nil
}

func read(ctx context.Context, bus *dbus.Conn) Connection {
	manager := readAll(ctx, bus, root, service)
	primary, _ := manager["PrimaryConnection"].Value().(dbus.ObjectPath)
	if primary == "" || primary == "/" {
		return Connection{}
	}
	uuid, _ := readAll(ctx, bus, primary, service+".Connection.Active")["Uuid"].Value().(string)
	if uuid == "" { // It has just ended.
		return Connection{}
	}
	metered, _ := manager["Metered"].Value().(uint32)
	return Connection{ID: uuid, Metered: metered == meteredYes || metered == meteredGuessYes}
}

// readAll returns the properties of an object, or none if it does not exist.
func readAll(ctx context.Context, bus *dbus.Conn, path dbus.ObjectPath, iface string) map[string]dbus.Variant {
	var all map[string]dbus.Variant
	// Without the flag, the bus would start a NetworkManager that the user has stopped.
	call := bus.Object(service, path).CallWithContext(ctx, properties+".GetAll", dbus.FlagNoAutoStart, iface)
	if call.Store(&all) != nil {
		return nil
	}
	return all
}
