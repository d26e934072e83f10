//go:build !linux

package failpoint

import "errors"

func stop() error { return errors.New("the failpoint action \"stop\" is supported only on Linux") }
