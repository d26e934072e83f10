package service

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strconv"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// Notify sends a state such as "READY=1" to the socket named by $NOTIFY_SOCKET. It does
// nothing if socket is empty. See sd_notify(3).
func Notify(socket, state string) error {
	if socket == "" {
		return nil
	}
	c, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: socket, Net: "unixgram"})
	if err != nil {
		return fmt.Errorf("notify systemd: %w", err)
	}
	defer c.Close()
	if _, err := c.Write([]byte(state)); err != nil {
		return fmt.Errorf("notify systemd: %w", err)
	}
	return nil
}

// Watchdog sends keep-alives to systemd if the unit sets WatchdogSec. Each one requires a
// successful status request, so systemd also restarts a daemon that hangs. It returns when ctx is done,
// or at once if there is no watchdog.
func Watchdog(ctx context.Context, getenv func(string) string, daemon api.Service, log *slog.Logger) {
	timeout := watchdogTimeout(getenv)
	if timeout == 0 {
		return
	}
	socket := getenv("NOTIFY_SOCKET")
	for {
		// Probe three times per period, so that one slow response does not cause a restart.
		probeCtx, cancel := context.WithTimeout(ctx, timeout/3)
		_, err := api.OpStatus.Call(probeCtx, daemon, api.StatusRequest{Background: true})
		cancel()
		if err == nil || api.IsNotSetUp(err) {
			err = Notify(socket, "WATCHDOG=1")
		}
		if err != nil && ctx.Err() == nil {
			log.Warn("missed a systemd watchdog keep-alive", "err", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(timeout / 3):
		}
	}
}

// watchdogTimeout returns systemd's watchdog timeout, or 0 if it is disabled. See
// sd_watchdog_enabled(3).
func watchdogTimeout(getenv func(string) string) time.Duration {
	usec, err := strconv.ParseInt(getenv("WATCHDOG_USEC"), 10, 64)
	if err != nil || usec <= 0 || getenv("NOTIFY_SOCKET") == "" {
		return 0
	}
	if pid := getenv("WATCHDOG_PID"); pid != "" && pid != strconv.Itoa(os.Getpid()) {
		return 0 // it is meant for another process
	}
	return time.Duration(usec) * time.Microsecond
}
