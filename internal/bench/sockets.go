package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
)

// socketCounters maps each TCP connection of a process to the payload bytes that the kernel has
// sent on it. That includes TLS framing, but not TCP and IP headers.
type socketCounters map[string]int64

// needSocketCounters returns an error if readSockets cannot work here.
func needSocketCounters(*bench) error {
	if reason := missingProgram("ss"); reason != "" {
		return errors.New(reason)
	}
	return nil
}

// readSockets returns the counters of a process.
func readSockets(ctx context.Context, pid int) (socketCounters, error) {
	out, err := exec.CommandContext(ctx, "ss", "--tcp", "--info", "--numeric", "--processes", "--oneline").Output()
	if err != nil {
		return nil, fmt.Errorf("list sockets with ss: %w", err)
	}
	return parseSockets(string(out), pid), nil
}

var bytesSent = regexp.MustCompile(`\bbytes_sent:(\d+)`)

func parseSockets(out string, pid int) socketCounters {
	counters, owner := socketCounters{}, fmt.Sprintf(",pid=%d,", pid)
	for line := range strings.Lines(out) {
		f := strings.Fields(line) // state, two queue lengths, local address, peer address, ...
		if len(f) < 5 || !strings.Contains(line, owner) {
			continue
		}
		var n int64
		if m := bytesSent.FindStringSubmatch(line); m != nil { // ss omits a counter that is zero
			n, _ = strconv.ParseInt(m[1], 10, 64) // the pattern matches only digits
		}
		counters[f[3]+" to "+f[4]] = n
	}
	return counters
}

// sentSince returns the bytes sent since before was read. It fails if one of those connections
// has closed, because its counter is then lost.
func (c socketCounters) sentSince(before socketCounters) (sum int64, err error) {
	for conn := range before {
		if _, ok := c[conn]; !ok {
			return 0, fmt.Errorf("the connection from %s closed during the measurement", conn)
		}
	}
	for conn, n := range c {
		sum += n - before[conn]
	}
	return sum, nil
}
