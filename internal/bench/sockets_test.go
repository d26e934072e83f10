package main

import "testing"

func TestSocketCounters(t *testing.T) {
	t.Parallel()
	before := parseSockets(`State Recv-Q Send-Q Local Address:Port Peer Address:Port Process
ESTAB 0 0 127.0.0.1:1 127.0.0.1:2 users:(("lockstep",pid=12,fd=9)) cubic bytes_sent:100 bytes_acked:101
ESTAB 0 0 127.0.0.1:1 127.0.0.1:3 users:(("lockstep",pid=12,fd=10)) cubic
`, 12)
	after := parseSockets(`ESTAB 0 0 127.0.0.1:1 127.0.0.1:2 users:(("lockstep",pid=12,fd=9)) cubic bytes_sent:150
ESTAB 0 0 127.0.0.1:1 127.0.0.1:3 users:(("lockstep",pid=12,fd=10)) cubic bytes_sent:7
ESTAB 0 0 127.0.0.1:1 127.0.0.1:4 users:(("lockstep",pid=12,fd=11)) cubic bytes_sent:3
ESTAB 0 0 127.0.0.1:2 127.0.0.1:1 users:(("lockstep",pid=123,fd=9)) cubic bytes_sent:5000
`, 12)
	if n, err := after.sentSince(before); n != 60 || err != nil {
		t.Errorf("got %d, %v; want 60", n, err)
	}
	if _, err := before.sentSince(after); err == nil {
		t.Error("a closed connection was not reported")
	}
}
