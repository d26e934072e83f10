//go:build !windows && !darwin

package desktop

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/godbus/dbus/v5"
)

// See the Desktop Notifications Specification of freedesktop.org.
const (
	serviceName = "org.freedesktop.Notifications"
	servicePath = "/org/freedesktop/Notifications"
	busName     = "org.freedesktop.DBus"
)

var markupEscaper = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;", `\`, "&#92;")

// Notifier shows notifications and receives the clicks on them. It is safe for concurrent use.
type Notifier struct {
	conn *dbus.Conn
	// arrivals gets a value when a program takes a name on the bus, as many do at a login.
	arrivals chan struct{}

	mu      sync.Mutex
	waiting map[uint32]Notification // those that stay until they are clicked, by ID
}

// NewNotifier connects to the user's session, which may not have a desktop yet, or fails with ErrNoDesktop.
func NewNotifier() (*Notifier, error) {
	conn, err := SessionBus()
	if err != nil {
		return nil, err
	}
	n := &Notifier{conn: conn, arrivals: make(chan struct{}, 1), waiting: make(map[uint32]Notification)}
	signals := make(chan *dbus.Signal, 64)
	conn.Signal(signals)
	go func() {
		for signal := range signals {
			n.handle(signal)
		}
	}()
	for _, sender := range []string{serviceName, busName} {
		if err := conn.AddMatchSignal(dbus.WithMatchSender(sender), dbus.WithMatchInterface(sender)); err != nil {
			n.Close()
			return nil, fmt.Errorf("listen to %s: %w", sender, err)
		}
	}
	return n, nil
}

// Close disconnects. The notifications stay, but clicks on them do nothing.
func (n *Notifier) Close() { _ = n.conn.Close() }

// Await sleeps until notifications can be shown. It fails if the session or ctx ends first.
func (n *Notifier) Await(ctx context.Context) error {
	for !n.available(ctx) {
		select {
		case <-n.arrivals:
		case <-n.conn.Context().Done():
			return ErrNoDesktop
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

func (n *Notifier) available(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	lists := func(method string) bool {
		var names []string
		err := n.conn.BusObject().CallWithContext(ctx, busName+method, 0).Store(&names)
		return err == nil && slices.Contains(names, serviceName)
	}
	if lists(".ListNames") {
		return true
	}
	if !lists(".ListActivatableNames") {
		return false
	}
	// Some services start on demand. Without a display that fails, and fills the system's log.
	return namesDisplay(os.Environ()) || sessionHasDisplay(ctx, n.conn)
}

// Show shows a notification. It fails with ErrNoDesktop if there is nowhere to show it.
func (n *Notifier) Show(ctx context.Context, message Notification) error {
	if !n.available(ctx) {
		return ErrNoDesktop
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	service := n.conn.Object(serviceName, servicePath)
	var capabilities []string
	if err := service.CallWithContext(ctx, serviceName+".GetCapabilities", 0).Store(&capabilities); err != nil {
		return fmt.Errorf("reach the notification service: %w", err)
	}
	body := printable(message.Body)
	if slices.Contains(capabilities, "body-markup") {
		body = markupEscaper.Replace(body)
	}
	var actions []string
	timeout := int32(-1) // the desktop's default
	if message.Click != nil && slices.Contains(capabilities, "actions") {
		actions = []string{"default", "Open"}
		timeout = 0 // It asks for something, so it waits for a user who is away.
	}
	hints := map[string]any{"desktop-entry": "lockstep"}

	n.mu.Lock() // A click must not be handled before the ID is known.
	defer n.mu.Unlock()
	var id uint32
	call := service.CallWithContext(ctx, serviceName+".Notify", 0,
		"Lockstep", n.waitingID(message.Title), "lockstep", printable(message.Title), body, actions, hints, timeout)
	if err := call.Store(&id); err != nil {
		return fmt.Errorf("show a notification: %w", err)
	}
	if actions != nil {
		n.waiting[id] = message
	}
	return nil
}

// waitingID returns the notification that a new one replaces, or 0. They would otherwise pile up while the user is
// away. The caller holds mu.
func (n *Notifier) waitingID(title string) uint32 {
	for id, earlier := range n.waiting {
		if earlier.Title == title {
			return id
		}
	}
	return 0
}

func (n *Notifier) handle(signal *dbus.Signal) {
	if len(signal.Body) < 2 {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	id, _ := signal.Body[0].(uint32)
	switch signal.Name {
	case serviceName + ".ActionInvoked":
		if click := n.waiting[id].Click; click != nil {
			go click()
		}
	case serviceName + ".NotificationClosed":
		delete(n.waiting, id)
	case busName + ".NameOwnerChanged":
		name, _ := signal.Body[0].(string)
		oldOwner, _ := signal.Body[1].(string)
		if name == serviceName && oldOwner != "" {
			clear(n.waiting) // The next service gives the same IDs to other programs.
		}
		if strings.HasPrefix(name, ":") { // Every client gets such a name.
			return
		}
		select {
		case n.arrivals <- struct{}{}:
		default:
		}
	}
}
