package floor

import (
	"errors"
	"io"
	"time"
)

// heartbeatInterval is the average for an idle Lockstep leader, which sends one every 0.5 to 1
// seconds.
const heartbeatInterval = 750 * time.Millisecond

// idle exchanges heartbeats with each receiver over TLS for d. That is the only unavoidable
// work while nothing changes.
func (s *session) idle(d time.Duration) error {
	var links []link
	var echoErrs []chan error
	for range s.author.links { // the existing links only carry pushes
		l, err := newLink(s.cert)
		if err != nil {
			return err
		}
		done := make(chan error, 1)
		go func() { done <- echo(l.receiver) }()
		links, echoErrs = append(links, l), append(echoErrs, done)
	}
	tick, end := time.NewTicker(heartbeatInterval), time.After(d)
	defer tick.Stop()
	var err error
	b := make([]byte, 128)
	for over := false; !over && err == nil; {
		for _, l := range links {
			_, w := l.author.Write(b)
			_, r := io.ReadFull(l.author, b)
			err = errors.Join(err, w, r)
		}
		select {
		case <-tick.C:
		case <-end:
			over = true
		}
	}
	for i, l := range links {
		err = errors.Join(err, l.out.Conn.Close(), <-echoErrs[i])
	}
	return err
}

// echo returns each heartbeat until the connection closes.
func echo(c io.ReadWriteCloser) error {
	defer c.Close()
	b := make([]byte, 128)
	for {
		if _, err := io.ReadFull(c, b); errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return nil
		} else if err != nil {
			return err
		}
		if _, err := c.Write(b); err != nil {
			return err
		}
	}
}
