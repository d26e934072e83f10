package summary

import (
	"fmt"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/internal/spelling"
)

// maxTransfers is the number of transfers that a summary names.
const maxTransfers = 3

// transfers names the files that are using the network.
func transfers(all []api.Transfer, machines spelling.Titles) (out reasonList) {
	for _, t := range all[:min(len(all), maxTransfers)] {
		t.Node = machines.Of(t.Node)
		text := transferText(t)
		if t.Deleted {
			text += " (the file has since been deleted)"
		}
		out.say(text)
	}
	return out
}

func transferText(t api.Transfer) string {
	path := render.Quoted(t.Path)
	switch {
	case t.Sending && t.History:
		return fmt.Sprintf("copying the history of %s to %q", path, t.Node)
	case t.Sending:
		return fmt.Sprintf("sending %s to %q", path, t.Node)
	case t.History:
		return fmt.Sprintf("copying the history of %s from %q", path, t.Node)
	}
	return "now downloading " + path
}
