//go:build !unix

package status

import "os"

func notifyResumed(chan os.Signal) (stop func()) { return func() {} }
