package failpoint

import (
	"os"
	"runtime"
	"syscall"
)

// stop suspends the process until SIGCONT. It signals the calling thread so that the caller
// cannot run on before the signal is delivered.
func stop() error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	return syscall.Tgkill(os.Getpid(), syscall.Gettid(), syscall.SIGSTOP)
}
