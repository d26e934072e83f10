// Package service installs, finds and controls the service that runs a machine's daemon.
//
// [Find] returns the machine's service as an [Instance]. That is a systemd unit or a launchd job that Lockstep
// writes, or a unit that came with a package and is only enabled and disabled. On a desktop where the user cannot
// install a service, a login entry stands in for one.
//
// An [Autostarter] decides how the daemon starts after a reboot. It combines the service with the parts that need no
// service manager, which are in package autostart.
//
// [Notify] and [Watchdog] are the other side: with them, a running daemon reports to systemd.
//
// The package prints nothing and asks no questions. The commands do that.
package service
