package notify

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/internal/desktop"
	"github.com/lockstep-sync/lockstep/internal/slowclock"
)

const (
	// sessionInterval is the time between attempts to find the user's desktop session. An attempt is cheap, because it
	// only tries to open one socket.
	sessionInterval = 20 * slowclock.Period
	// desktopInterval is the time between status requests while the status keeps changing.
	desktopInterval = 2 * slowclock.Period
)

// DesktopOptions configures a Desktop.
type DesktopOptions struct {
	Home home.Dir
	// Enabled reports whether the user wants notifications at present.
	Enabled func() bool
	Now     func() time.Time
	Log     *slog.Logger
}

// Desktop shows notifications about one node and its accepted shares. It is not safe for concurrent use.
type Desktop struct {
	opts   DesktopOptions
	node   api.Service
	digest *digest
}

// NewDesktop returns a Desktop. It loads the record of what has been shown from the home directory, so that a restart
// does not repeat notifications.
func NewDesktop(o DesktopOptions) *Desktop {
	node := api.NewClient(string(o.Home))
	return &Desktop{opts: o, node: node, digest: newDigest(o.Home, node, o.Log)}
}

// Run shows notifications until ctx is done. While there is no desktop, it asks the node nothing and logs nothing.
func (d *Desktop) Run(ctx context.Context) {
	defer d.digest.flush()
	for {
		if screen, err := desktop.NewNotifier(); err == nil {
			d.serve(ctx, screen)
			screen.Close()
		}
		if !sleep(ctx, sessionInterval) {
			return
		}
	}
}

// serve watches the node's status and shows notifications on screen, until the desktop session ends or ctx is done.
func (d *Desktop) serve(ctx context.Context, screen *desktop.Notifier) {
	show := func(m message) error { return screen.Show(ctx, d.clickable(ctx, m)) }
	var after uint64
	for sleep(ctx, desktopInterval) {
		if !d.opts.Enabled() {
			continue
		}
		if err := screen.Await(ctx); err != nil {
			return
		}
		st, err := api.OpStatus.Call(ctx, d.node, api.StatusRequest{After: after, Background: true})
		after = st.Change
		if err != nil || !d.opts.Enabled() { // The node is starting, or the setting has changed during the wait.
			continue
		}
		err = d.digest.check(ctx, st, d.opts.Now(), show)
		if err != nil && !errors.Is(err, desktop.ErrNoDesktop) {
			d.opts.Log.Debug("cannot show a notification", "error", err)
			sleep(ctx, sessionInterval)
		}
	}
}

// clickable returns m as a notification that opens its page, unless the web UI is off.
func (d *Desktop) clickable(ctx context.Context, m message) desktop.Notification {
	n := desktop.Notification{Title: m.title, Body: m.body}
	login, err := api.OpUILogin.Call(ctx, d.node, api.UILoginRequest{})
	if err != nil {
		return n
	}
	base, _, _ := strings.Cut(login.URL, "#")
	n.Link = base + "#" + m.page
	n.Click = func() {
		if err := d.open(ctx, m.page); err != nil {
			d.opts.Log.Warn("cannot open the page of a notification", "error", err)
		}
	}
	return n
}

// open opens a page of the web UI in the browser, signed in. It gets the one-time sign-in URL only when the user
// clicks, because a URL made together with the notification would usually have expired by then.
func (d *Desktop) open(ctx context.Context, page string) error {
	login, err := api.OpUILogin.Call(ctx, d.node, api.UILoginRequest{Page: page})
	if err != nil {
		return err
	}
	return desktop.Open(login.OneTimeURL)
}

// ReportExit reports the error that stops the daemon. Run must not be running.
func (d *Desktop) ReportExit(ctx context.Context, cause error) {
	if !d.opts.Enabled() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, exitTimeout)
	defer cancel()
	d.digest.exit(cause, d.opts.Now(), func(m message) error { return desktop.Notify(ctx, m.title, m.body) })
}

// sleep waits for interval and returns true. It returns false at once if ctx is done first.
func sleep(ctx context.Context, interval time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-slowclock.After(interval):
		return true
	}
}
