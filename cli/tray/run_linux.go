package tray

import (
	"bytes"
	"context"
	"fmt"
	"image"
	"image/color"
	"image/png"
	"io"
	"os"

	"fyne.io/systray"
	"github.com/godbus/dbus/v5"

	"github.com/lockstep-sync/lockstep/internal/desktop"
)

const (
	// mnemonic marks the shortcut in a label, unless it is doubled.
	mnemonic = "_"
	// hostName is the name on the session bus of the panel that shows icons.
	hostName = "org.kde.StatusNotifierWatcher"

	noHost = "this desktop has no tray at the moment; the icon will appear as soon as it has one\n" + gnomeAdvice

	gnomeAdvice = `on GNOME, install and turn on the extension "AppIndicator and KStatusNotifierItem Support"`
)

var errNoDesktop = fmt.Errorf("%w to show an icon in; use `lockstep status` instead", desktop.ErrNoDesktop)

// Run shows the icon until ctx is done, the user quits or the session ends. A process can call it only once.
func Run(ctx context.Context, o Options) error {
	bus, err := desktop.SessionBus()
	if err != nil {
		return errNoDesktop
	}
	defer bus.Close()
	reply, err := bus.RequestName(instanceName(o.Home), dbus.NameFlagDoNotQueue)
	if err != nil {
		return fmt.Errorf("claim the tray icon: %w", err)
	}
	if reply != dbus.RequestNameReplyPrimaryOwner {
		return ErrAlreadyShown
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(bus.Context(), cancel)()

	if err := awaitHost(ctx, bus, o.Messages); err != nil {
		return err
	}
	if ctx.Err() != nil {
		return nil
	}
	// The library makes a connection of its own, and would start a new bus if it found none.
	if err := os.Setenv("DBUS_SESSION_BUS_ADDRESS", desktop.BusAddress()); err != nil {
		return err
	}
	systray.SetTitle("Lockstep") // Panels remember the icon's place by this.
	m := newMenu()
	if err := m.show(connecting); err != nil {
		return err
	}
	// The library registers with each new panel, and the icon goes when the process ends.
	start, _ := systray.RunWithExternalLoop(nil, nil)
	start()
	return serve(ctx, o, m)
}

// ExplainAbsence shows a notification if the desktop has no tray. It is for the moment at which the user asks for
// the icon: at each login it would nag, and the panel may merely be late.
func ExplainAbsence(ctx context.Context) {
	bus, err := desktop.SessionBus()
	if err != nil {
		return
	}
	defer bus.Close()
	if exists, err := hasHost(ctx, bus); err != nil || exists {
		return
	}
	_ = desktop.Notify(ctx, "This desktop has no tray for Lockstep's icon",
		"Your files sync all the same. To see the icon "+gnomeAdvice+".")
}

func hasHost(ctx context.Context, bus *dbus.Conn) (exists bool, err error) {
	err = bus.BusObject().CallWithContext(ctx, "org.freedesktop.DBus.NameHasOwner", 0, hostName).Store(&exists)
	return exists, err
}

// awaitHost returns when there is a tray, or ctx is done. At login, the panel may well start later than this program.
func awaitHost(ctx context.Context, bus *dbus.Conn, messages io.Writer) error {
	signals := make(chan *dbus.Signal, 1)
	bus.Signal(signals)
	defer bus.RemoveSignal(signals)
	if err := bus.AddMatchSignal(dbus.WithMatchMember("NameOwnerChanged"), dbus.WithMatchArg(0, hostName)); err != nil {
		return err
	}
	for first := true; ; first = false {
		exists, err := hasHost(ctx, bus)
		if err != nil && ctx.Err() == nil {
			return err
		}
		if exists {
			return nil
		}
		if os.Getenv("DISPLAY") == "" && os.Getenv("WAYLAND_DISPLAY") == "" {
			return errNoDesktop // A login through SSH also has a bus.
		}
		if first {
			fmt.Fprintln(messages, noHost)
		}
		select {
		case <-ctx.Done():
			return nil
		case signal := <-signals:
			if signal == nil { // The session has ended.
				<-ctx.Done()
				return nil
			}
		}
	}
}

// encodeIcon returns a PNG without translucent pixels, whose colors systray 1.12 garbles. The edges become smooth
// again when the panel scales the icon down.
func encodeIcon(picture image.Image) ([]byte, error) {
	solid := image.NewNRGBA(picture.Bounds())
	for y := range solid.Rect.Dy() {
		for x := range solid.Rect.Dx() {
			pixel := color.NRGBAModel.Convert(picture.At(x, y)).(color.NRGBA)
			if pixel.A >= 0x80 {
				pixel.A = 0xff
				solid.SetNRGBA(x, y, pixel)
			}
		}
	}
	var out bytes.Buffer
	err := png.Encode(&out, solid)
	return out.Bytes(), err
}
