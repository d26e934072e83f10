package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/filemanager"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/desktop"
)

// menuItem is an entry in a file manager's context menu. What it prints is shown in a dialog.
type menuItem struct {
	name, label string
	run         func(*menuAction, context.Context) error
}

// errDeclined ends an action whose question the user has answered with no.
var errDeclined = errors.New("declined")

// newFileManagerCommand returns the hidden command that the extensions in packaging/desktop run.
func newFileManagerCommand(a *app) *cobra.Command {
	cmd := &cobra.Command{Use: "file-manager", Short: "Serve a file manager's emblems and menu", Hidden: true}
	kdialog := cmd.PersistentFlags().Bool("kdialog", false, "show dialogs with kdialog")
	cmd.AddCommand(&cobra.Command{
		Use:   "emblems",
		Short: "Report the states of the files that a file manager shows",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			svc, err := a.daemon.service()
			if err != nil {
				return err
			}
			return filemanager.Emblems(cmd.Context(), svc, a.prompt.stdin, a.out.stdout)
		},
	})
	for _, item := range []menuItem{
		{"versions", "Versions", (*menuAction).openVersions},
		{"undo", "Undo last change", (*menuAction).undo},
		{"link", "Copy link", (*menuAction).makeLink},
		{"free", "Free up space", (*menuAction).free},
	} {
		cmd.AddCommand(&cobra.Command{
			Use:   item.name + " URI",
			Short: item.label,
			Args:  cobra.ExactArgs(1),
			RunE: func(cmd *cobra.Command, args []string) error {
				var dialogs filemanager.Dialogs = filemanager.KDialog{Title: item.label}
				if !*kdialog {
					dialogs = filemanager.Extension{In: bufio.NewReader(a.prompt.stdin), Out: a.out.stdout}
				}
				return newMenuAction(*a, dialogs).perform(cmd.Context(), item, args[0])
			},
		})
	}
	return requireSubcommand(cmd)
}

// menuAction runs a command's own code with dialogs in place of the terminal, so it asks the same questions.
type menuAction struct {
	app     *app
	dialogs filemanager.Dialogs
	printed strings.Builder // what the next dialog says
	// stopWorking keeps the notice of a slow action from replacing a later dialog.
	stopWorking func()

	svc    api.Service
	path   string
	target api.Target
	link   string
	names  []string // of machines and folders, which keep their case in a sentence
}

func newMenuAction(a app, dialogs filemanager.Dialogs) *menuAction {
	m := &menuAction{app: &a, dialogs: dialogs}
	a.out = &printer{stdout: &m.printed, stderr: &m.printed, getenv: a.env.getenv}
	a.prompt = &prompter{stderr: &m.printed, dialog: m.ask}
	return m
}

func (m *menuAction) perform(ctx context.Context, item menuItem, location string) error {
	m.startWorking(ctx)
	err := m.connect(ctx, location)
	if err == nil {
		err = item.run(m, ctx)
	}
	m.stopWorking()
	kind := filemanager.Done
	if err != nil && !errors.Is(err, errDeclined) {
		kind = filemanager.Failed
		fmt.Fprintln(&m.printed, oneLine(api.ErrorText(err)))
		printPaths(&m.printed, api.AsError(err).Paths)
	}
	return m.dialogs.Show(ctx, filemanager.Message{Kind: kind, Text: m.takeText(), Link: m.link})
}

// connect makes sure that the daemon answers. A frozen one would otherwise act long after the user has given up.
func (m *menuAction) connect(ctx context.Context, location string) (err error) {
	m.path, err = filemanager.LocalPath(location)
	if err != nil {
		return err
	}
	m.svc, m.target, err = m.app.daemon.serviceAndTarget(m.path)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, filemanager.Patience)
	defer cancel()
	status, err := api.OpStatus.Call(ctx, m.svc, api.StatusRequest{Background: true})
	switch {
	case err == nil:
		for _, folder := range status.Folders {
			m.names = append(m.names, folder.Name)
		}
		return nil
	case api.CodeOf(err) == api.CodeNotRunning:
		return errors.New("nothing was changed, because Lockstep is not running; " +
			"open it from your applications or run `lockstep up`, and try again")
	case ctx.Err() != nil:
		return errors.New("nothing was changed, because Lockstep does not answer; " +
			"try again later, or restart this machine")
	}
	return err
}

// startWorking tells the user if the action takes more than a moment.
func (m *menuAction) startWorking(ctx context.Context) {
	shown := make(chan struct{})
	timer := time.AfterFunc(time.Second, func() {
		defer close(shown)
		notice := filemanager.Message{Kind: filemanager.Working, Text: "Waiting for Lockstep…"}
		_ = m.dialogs.Show(ctx, notice) // The result follows in any case.
	})
	m.stopWorking = func() {
		if !timer.Stop() {
			<-shown
		}
	}
}

func (m *menuAction) ask(ctx context.Context, question string) (bool, error) {
	m.stopWorking()
	defer m.startWorking(ctx)
	agreed, err := m.dialogs.Ask(ctx, m.takeText()+"\n\n"+question)
	if err == nil && !agreed {
		return false, errDeclined
	}
	return agreed, err
}

// takeText returns what has been printed since the last dialog.
func (m *menuAction) takeText() string {
	defer m.printed.Reset()
	return filemanager.Sentences(m.printed.String(), m.names...)
}

func (m *menuAction) openVersions(ctx context.Context) error {
	page, err := versionsPage(ctx, m.app, m.path)
	if err != nil {
		return err
	}
	login, err := api.OpUILogin.Call(ctx, m.svc, api.UILoginRequest{Page: page})
	if err != nil {
		return err
	}
	if err := desktop.Open(login.OneTimeURL); err != nil {
		return fmt.Errorf("open your browser: %w; `lockstep ui --print` shows the address", err)
	}
	return nil
}

// undo uses the target as it is, because the @ in a name such as "plan@2" does not start a revision here.
func (m *menuAction) undo(ctx context.Context) error {
	return undoAndReport(ctx, m.app, m.svc, m.path, api.UndoRequest{Target: m.target})
}

func (m *menuAction) makeLink(ctx context.Context) error {
	link, err := api.OpShareLink.Call(ctx, m.svc, api.ShareLinkRequest{Target: m.target})
	if err != nil {
		return err
	}
	m.link = link.URL
	if site := link.Serving.ServedBy; site != nil {
		m.names = append(m.names, site.Machine)
	}
	explanation := explainLink(link, titlesOf(ctx, m.svc))
	unwrapped := strings.ReplaceAll(explanation, "\n  ", " ") // The dialog has its own width.
	fmt.Fprint(&m.printed, filemanager.LinkCopied, "\n\n", unwrapped)
	return nil
}

func (m *menuAction) free(ctx context.Context) error { return runFolderFree(ctx, m.app, m.path, false) }
