package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/daemon/node"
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
		return true, recoverEmptyHome(ctx, a)
	}
	st, err := api.OpStatus.Call(ctx, a.daemon.serviceAt(dir), api.StatusRequest{})
	switch {
	case err != nil:
		return continueWith != "", err // A machine that cannot tell its status may still be able to recover.
	case st.Cluster.Split != nil:
		return true, endSplit(ctx, a, render.Nodes(st.Cluster.Split.Nodes), continueWith)
	case continueWith != "":
		return true, errors.New("recover: this machine is not split from the others, so nothing was changed")
	case haltedAsCopy(st):
		return true, recoverCopy(ctx, a)
	}
	return false, nil
}

// recoverEmptyHome asks for what "backup recover" needs. Without a terminal, it names that command.
func recoverEmptyHome(ctx context.Context, a *app) error {
	notSetUp := api.Errorf(api.CodeUsage, "recover: Lockstep is not set up on this machine").
		WithHint("if all your machines are gone, run `lockstep backup recover LOCATION` with your backup's disk or address; " +
			"if one is left, run `lockstep recover` on that")
	if !a.prompt.ShouldAsk() || a.out.JSON {
		return notSetUp
	}
	writeParagraph(a.prompt.Stderr, "Lockstep is not set up on this machine. If one of your machines still works, stop here "+
		"and recover on that one. If all are gone, your backup brings everything back.")
	var o node.RecoverOptions
	var err error
	if o.Backup.URL, err = askLocation(ctx, a, "The backup's directory or URL (leave empty to stop):"); err != nil {
		return err
	}
	if o.Backup.URL == "" {
		return notSetUp
	}
	if file, isFile := backupFile(a.env, o.Backup.URL); isFile {
		o.Backup.URL = file
	} else if err := askAccess(ctx, a, &o.Backup); err != nil {
		return err
	}
	if o.To, err = askLocation(ctx, a, "Directory for the folders (leave empty to put each where it was):"); err != nil {
		return err
	}
	return runBackupRecover(ctx, a, o)
}

// askLocation asks for a path or a URL. It expands a leading ~, as a shell would have.
func askLocation(ctx context.Context, a *app, question string) (string, error) {
	answer, err := a.prompt.AskText(ctx, question)
	if err != nil {
		return "", err
	}
	if answer != "~" && !strings.HasPrefix(answer, "~/") {
		return answer, nil
	}
	userHome, err := os.UserHomeDir()
	return filepath.Join(userHome, answer[1:]), err
}

// recoverCopy offers the choices of "machine rejoin" to a machine that has halted because it is a copy of another.
func recoverCopy(ctx context.Context, a *app) error {
	if !a.prompt.ShouldAsk() || a.out.JSON {
		return badUsage("recover: this machine has stopped because it seems to be a copy of another; " +
			"run `lockstep machine rejoin --help` to see your choices")
	}
	fmt.Fprint(a.prompt.Stderr, `This machine has stopped because it seems to be a copy of another.
It keeps its files and edits, whichever you choose:
  1  Keep both. This one joins as a new machine.
  2  Replace the original, which is switched off and gone for good.
  3  Start again unchanged, because this machine was never copied.
`)
	answer, err := a.prompt.AskText(ctx, "Which one, 1, 2 or 3?")
	if err != nil {
		return err
	}
	var request api.RejoinRequest
	switch answer {
	case "1":
		if request.Name, err = a.prompt.AskText(ctx, "New name of this machine:"); err != nil {
			return err
		}
	case "2":
		request.TakeOver = true
	case "3":
		request.Resume = true
	default:
		return errors.New("recover: that is none of the choices; nothing was changed")
	}
	return runRejoin(ctx, a, request)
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
	a.prompt.Yes = true // The user has just decided.
	return runRejoin(ctx, a, api.RejoinRequest{})
}

func askWhichSide(ctx context.Context, a *app, others string) (string, error) {
	if !a.prompt.ShouldAsk() || a.out.JSON {
		return "", badUsage("recover: this machine has split from %s; choose whose history continues with --continue-with %s or %s",
			others, sideThis, sideOthers)
	}
	writeParagraph(a.prompt.Stderr, "This machine has split from %s. One side's history, tags and settings continue. "+
		"The other side keeps its files, and sends its edits.", others)
	answer, err := a.prompt.AskText(ctx, fmt.Sprintf("Which side continues, %s or %s?", sideThis, sideOthers))
	if err != nil {
		return "", err
	}
	if answer != sideThis && answer != sideOthers {
		return "", errors.New("recover: that is neither side; nothing was changed")
	}
	return answer, nil
}
