//go:build unix

package status

import (
	"os"
	"os/signal"

	"golang.org/x/sys/unix"
)

// notifyResumed signals c whenever the process resumes after being suspended.
func notifyResumed(c chan os.Signal) (stop func()) {
	signal.Notify(c, unix.SIGCONT)
	return func() { signal.Stop(c) }
}
