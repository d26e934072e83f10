package testutil

import (
	"fmt"
	"math/rand/v2"
	"runtime"
)

// PrivateLoopback returns a listen address for a new node. Its port is free from setting the node up until
// it starts, and another test could take it meanwhile. On Linux, a random loopback address prevents that.
func PrivateLoopback() string {
	if runtime.GOOS != "linux" {
		return "127.0.0.1:0"
	}
	octet := func() int { return 1 + rand.IntN(254) }
	return fmt.Sprintf("127.%d.%d.%d:0", octet(), octet(), octet())
}
