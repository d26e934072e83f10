package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
)

// The sides of a split, as seen from this machine.
const (
	sideThis   = "this"
	sideOthers = "others"
)

// recoverFromOtherAccident deals with every accident except the loss of other machines, for which isHandled is false.
func recoverFromOtherAccident(ctx context.Context, a *app, continueWith string) (isHandled bool, _ error) {
	if continueWith != "" && continueWith != sideThis && continueWith != sideOthers {
		return true, badUsage("recover: invalid side %q: use %s or %s", continueWith, sideThis, sideOthers)
	}
	dir, err := a.env.home()
	if err != nil {
		return true, err
	}
	if !hasNode(dir) {
		return true, api.Errorf(api.CodeUsage, "recover: Lockstep is not set up on this machine").
			WithHint("if all your machines are gone, run `lockstep backup recover LOCATION` with your backup's disk or address; " +
				"if one is left, run `lockstep recover` on that")
	}
	st, err := api.OpStatus.Call(ctx, a.daemon.serviceAt(dir), api.StatusRequest{})
	switch {
	case err != nil:
		return continueWith != "", err // A machine that cannot tell its status may still be able to recover.
	case st.Cluster.Split != nil:
		return true, endSplit(ctx, a, render.Nodes(st.Cluster.Split.Nodes), continueWith)
	case continueWith != "":
		return true, errors.New("recover: this machine is not split from the others, so nothing was changed")
	}
	return false, nil
}

// endSplit makes this machine give way to the others, or says how to make them give way.
func endSplit(ctx context.Context, a *app, others, continueWith string) (err error) {
	if continueWith == "" {
		if continueWith, err = askWhichSide(ctx, a, others); err != nil {
			return err
		}
	}
	if continueWith == sideThis {
		return api.Errorf(api.CodeFailed, "recover: only the side that gives way can end a split").
			WithHint("run `lockstep recover --continue-with others` on %s", others)
	}
	a.prompt.yes = true // The user has just decided.
	return runRejoin(ctx, a, api.RejoinRequest{})
}

func askWhichSide(ctx context.Context, a *app, others string) (string, error) {
	if !a.prompt.shouldAsk() || a.out.json {
		return "", badUsage("recover: this machine has split from %s; choose whose history continues with --continue-with %s or %s",
			others, sideThis, sideOthers)
	}
	writeParagraph(a.prompt.stderr, "This machine has split from %s. One side's history, tags and settings continue. "+
		"The other side keeps its files, and sends its edits.", others)
	answer, err := a.prompt.askText(ctx, fmt.Sprintf("Which side continues, %s or %s?", sideThis, sideOthers))
	if err != nil {
		return "", err
	}
	if answer != sideThis && answer != sideOthers {
		return "", errors.New("recover: that is neither side; nothing was changed")
	}
	return answer, nil
}
