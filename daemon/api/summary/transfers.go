package summary

import (
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

// maxTransfers is the number of transfers that a summary names.
const maxTransfers = 3

// transfers names the files that are using the network.
func transfers(all []api.Transfer) (out reasonList) {
	for _, t := range all[:min(len(all), maxTransfers)] {
		r := reason.Reason{Code: transferCode(t), Path: t.Path, Nodes: []string{t.Node}}
		if t.Deleted {
			r.Since = reason.FileDeleted()
		}
		out.add(r)
	}
	return out
}

func transferCode(t api.Transfer) reason.Code {
	switch {
	case t.Sending && t.History:
		return reason.SendingHistory.Code()
	case t.Sending:
		return reason.SendingFile.Code()
	case t.History:
		return reason.FetchingHistory.Code()
	}
	return reason.FetchingFile.Code()
}
