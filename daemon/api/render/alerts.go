package render

import (
	"fmt"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

// author names the machine that caused r.
func author(r *reason.Reason) string {
	if len(r.Nodes) == 0 {
		return "another machine"
	}
	return Nodes(r.Titles.OfAll(r.Nodes))
}

// maker is like author for a link. A second name is that of the device for which the machine has made it.
func maker(r *reason.Reason) string {
	if len(r.Nodes) < 2 {
		return author(r)
	}
	return fmt.Sprintf("the device %q (through %q)", r.Titles.Of(r.Nodes[1]), r.Titles.Of(r.Nodes[0]))
}

// when says when r happened. If its author is not known, its time is only when it was noticed.
func when(r *reason.Reason) string {
	if len(r.Nodes) == 0 {
		return expand("some time before {time:date}", r)
	}
	return expand("on {time:date}", r)
}
