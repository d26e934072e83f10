package raftnet

import (
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

func TestRequestTimesOutOnlyWhenItStalls(t *testing.T) {
	const size = 1 << 20
	for delivered, want := range map[int]error{size: nil, size / 2: os.ErrDeadlineExceeded} {
		synctest.Test(t, func(t *testing.T) {
			local, remote := net.Pipe()
			defer remote.Close()
			conn, err := trackStream(nil, new(Intake)).track(local, nil, true)
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			go func() { // a line of 4 KiB a second
				for range delivered / 4096 {
					time.Sleep(time.Second)
					if _, err := io.CopyN(io.Discard, remote, 4096); err != nil {
						return
					}
				}
			}()
			if err := conn.SetDeadline(time.Now().Add(rpcTimeout)); err != nil {
				t.Fatal(err)
			}
			if n, err := conn.Write(make([]byte, size)); n != delivered || !errors.Is(err, want) {
				t.Errorf("sent %d bytes with error %v, want %d and %v", n, err, delivered, want)
			}
			_ = conn.Close()
			time.Sleep(2 * time.Second) // The reader notices.
		})
	}
}
