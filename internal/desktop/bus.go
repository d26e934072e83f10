package desktop

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/godbus/dbus/v5"
)

// BusAddress returns where the user's session bus is, if there is one.
func BusAddress() string {
	address := os.Getenv("DBUS_SESSION_BUS_ADDRESS")
	if address == "" || strings.HasPrefix(address, "autolaunch:") {
		dir := cmp.Or(os.Getenv("XDG_RUNTIME_DIR"), "/run/user/"+strconv.Itoa(os.Getuid()))
		address = "unix:path=" + dbus.EscapeBusAddressValue(filepath.Join(dir, "bus"))
	}
	return address
}

// SessionBus connects to the user's session bus, or fails with ErrNoDesktop. It never starts a bus. The caller closes
// the connection.
func SessionBus() (*dbus.Conn, error) {
	conn, err := dbus.Dial(BusAddress())
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoDesktop, err)
	}
	giveUp := time.AfterFunc(callTimeout, func() { _ = conn.Close() })
	defer giveUp.Stop()
	err = conn.Auth(nil)
	if err == nil {
		err = conn.Hello()
	}
	if err != nil {
		_ = conn.Close()
		return nil, fmt.Errorf("%w: %w", ErrNoDesktop, err)
	}
	return conn, nil
}
