package host

import (
	"maps"
	"testing"
	"time"
)

func TestReports(t *testing.T) {
	t.Parallel()
	at := func(seconds int64) time.Time { return time.Unix(seconds, 0) }
	connected, gone, ahead := shareTag{1}, shareTag{2}, shareTag{3}
	reported := map[shareTag]contact{connected: {at(50), true}, gone: {last: at(10)}, ahead: {last: at(999)}}
	report := encodeReport(reported)

	reported[connected] = contact{at(60), true}
	if string(encodeReport(reported)) != string(report) {
		t.Error("the report changes while a guest stays connected")
	}
	for _, senderOnline := range []bool{true, false} {
		got := map[shareTag]contact{gone: {last: at(20)}}
		decodeReport(got, report, at(100), senderOnline)
		want := map[shareTag]contact{connected: {at(100), senderOnline}, gone: {last: at(20)}, ahead: {last: at(100)}}
		if !maps.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
}

func FuzzReport(f *testing.F) {
	f.Add(encodeReport(map[shareTag]contact{{1}: {online: true}, {2}: {last: time.Unix(10, 0)}}))
	f.Fuzz(func(t *testing.T, report []byte) {
		asOf := time.Unix(100, 0)
		contacts := make(map[shareTag]contact)
		decodeReport(contacts, report, asOf, false)
		for _, c := range contacts {
			if c.online || c.last.After(asOf) {
				t.Errorf("got %v", c)
			}
		}
	})
}
