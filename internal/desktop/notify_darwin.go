package desktop

import (
	"context"
	"os"
	"os/exec"
	"syscall"
)

// loggedIn relies on the console belonging to whoever uses the screen.
func loggedIn() bool {
	var console syscall.Stat_t
	err := syscall.Stat("/dev/console", &console)
	return err == nil && console.Uid != 0 && int(console.Uid) == os.Getuid()
}

// notifyCommand passes the text as arguments to a constant script.
func notifyCommand(ctx context.Context, message Notification) *exec.Cmd {
	return exec.CommandContext(ctx, "/usr/bin/osascript",
		"-e", "on run argv",
		"-e", "display notification (item 3 of argv) with title (item 1 of argv) subtitle (item 2 of argv)",
		"-e", "end run",
		"--", "Lockstep", printable(message.Title), printable(message.Body))
}
