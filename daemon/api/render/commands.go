package render

import (
	"fmt"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/shell"
)

// This file has the sentences that name commands but do not describe a reason. Those with a verb
// such as %s are formats.

// Findings and fixes of "doctor".
const (
	OnlyNode         = "this is the only machine; run `lockstep invite` to add another"
	FixNotAtRelay    = "switch it on and start Lockstep; if it is running, see `lockstep relay status` there"
	FixRemoved       = "to join again, run `lockstep machine join TOKEN` with a new invite"
	FixNoChangeTimes = "run `lockstep history verify` to find such files"
	FixSettings      = "correct that line with `lockstep config set KEY VALUE` or `lockstep config unset KEY`; " +
		"`lockstep config --sample` shows every key"
	FixScanOften      = "run `lockstep config set scan_interval 1m` and `lockstep restart`"
	FixListen         = reason.AdviceListen
	FixHomeUnreadable = "run the command as the user who owns %s, or select another home directory with --home"
	FixHomeOnNetwork  = "stop the daemon, move the home directory to a local disk, and pass the new path with --home"
	FixLowSpace       = "free some space; `lockstep status` lists any blocked paths"
	FixNoAutostart    = "have your system run `lockstep service daemon` when it starts"
	FixWriterOffline  = "start that machine or, if it is lost, run `lockstep backup add` here with the recovery key"
)

// Commands that carry out a fix of "doctor".
const (
	CommandCreateNode = "lockstep up PATH"
	CommandStart      = "lockstep up"
	CommandInvite     = "lockstep invite"
)

// FixNotRunning introduces CommandStart on the system that has the given runtime.GOOS.
func FixNotRunning(system string) string {
	if system == "linux" {
		return "start it with `systemctl --user start lockstep` if you use the service, or with:"
	}
	return "start it with:"
}

// FixAdvertise says how to advertise another host with the same port.
func FixAdvertise(port string) string {
	return fmt.Sprintf("run `%s` and `lockstep restart`", shell.Commandf("lockstep config set advertise HOST:%s", port))
}

// CommandSetServer makes a machine the server.
func CommandSetServer(machine string) string {
	return shell.Commandf("lockstep machine set %s server=true", machine).String()
}

// CommandLocalPermissions leaves the permissions in a folder to this machine.
func CommandLocalPermissions(folder string) string {
	return shell.Commandf("lockstep folder set %s permissions=local", folder).String()
}

// CommandSetAddress corrects the address of a machine.
func CommandSetAddress(machine string) string {
	return shell.Commandf("lockstep machine set %s address=HOST:PORT", machine).String()
}

// Why "restore" left a path alone.
const (
	RestoreExists       = "exists with different content; use --force to replace it"
	RestoreNotDirectory = "a %s is in the way; use --force to replace it with a directory"
	RestoreRaced        = "created by another program during the restore; use --force to replace it"
	RestoreStaleLog     = "%q belongs to an earlier database of this name; use --force to remove it"
)

// Advice and descriptions of the HTTP servers.
const (
	HintSignIn    = "run `lockstep ui` to sign in"
	HintUIUser    = "open it, or the SSH tunnel, as that user; behind a reverse proxy, run `lockstep config set ui_url URL`"
	HintUIAddress = "use the address from `lockstep ui`; behind a reverse proxy, run `lockstep config set ui_url URL`"
	HintRestart   = "if you have upgraded Lockstep, restart the daemon with `lockstep restart`"
	HelpToken     = "The token from `lockstep ui --json`."
	HelpProblems  = "The number of problems that fail `lockstep status --check`."
)
