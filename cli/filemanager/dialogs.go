package filemanager

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"io"
	"os/exec"
	"strings"

	"github.com/lockstep-sync/lockstep/internal/desktop"
)

// Kind says how far an action has got.
type Kind string

// Kinds of messages. An action ends with Done or Failed.
const (
	Working  Kind = "working"
	Question Kind = "question"
	Done     Kind = "done"
	Failed   Kind = "failed"
)

// LinkCopied starts the text of a Message that has a Link.
const LinkCopied = "The link is on your clipboard."

// Message replaces what an action has shown so far.
type Message struct {
	Kind Kind   `json:"kind"`
	Text string `json:"text"`           // plain text; empty to show nothing
	Link string `json:"link,omitempty"` // for the clipboard
	// Button, if set, labels a button beside the one that closes the dialog.
	Button string `json:"button,omitempty"`
}

// Dialogs is how an action talks to the user.
type Dialogs interface {
	// Show waits for the user if the message has a Button, and reports whether that was pressed.
	Show(context.Context, Message) (pressed bool, err error)
}

// Extension has the extension show the dialogs. It writes each Message as a line of JSON, and after one with a
// Button reads the line "yes" or "no".
type Extension struct {
	In  *bufio.Reader
	Out io.Writer
}

// Show implements Dialogs.
func (e Extension) Show(_ context.Context, m Message) (bool, error) {
	if err := json.NewEncoder(e.Out).Encode(m); err != nil || m.Button == "" {
		return false, err
	}
	answer, _ := e.In.ReadString('\n') // A file manager that has quit has not agreed.
	return answer == "yes\n", nil
}

// KDialog uses the program kdialog, because Dolphin's menus can only run commands. Without it, results are
// notifications, and questions fail.
type KDialog struct {
	Title string
}

// Show implements Dialogs.
func (k KDialog) Show(ctx context.Context, m Message) (bool, error) {
	if m.Text == "" {
		return false, nil
	}
	if m.Kind == Working {
		return false, desktop.Notify(ctx, k.Title, m.Text)
	}
	var cmd *exec.Cmd
	switch {
	case m.Link != "" && copyWithKlipper(ctx, m.Link) != nil:
		// The link is a secret, so it must not be on a command line.
		m.Text = "Copy this link:\n" + m.Link + "\n\n" + strings.TrimPrefix(m.Text, LinkCopied+" ")
		m.Button = ""
		cmd = k.command(ctx, "--textbox", "-", "600", "300")
		cmd.Stdin = strings.NewReader(m.Text)
	case m.Button == "": // Only a failure has none.
		cmd = k.command(ctx, "--error", richText(m.Text))
	case m.Kind == Question:
		cmd = k.command(ctx, "--yes-label", m.Button, "--no-label", "Cancel", "--warningyesno", richText(m.Text))
	case m.Kind == Failed:
		cmd = k.command(ctx, "--yes-label", m.Button, "--no-label", "Close", "--warningyesno", richText(m.Text))
	default:
		cmd = k.command(ctx, "--yes-label", m.Button, "--no-label", "Close", "--yesno", richText(m.Text))
	}
	if err := cmd.Start(); err != nil {
		if m.Kind == Question {
			return false, errors.New("nothing was changed, because this needs your consent; install kdialog, and try again")
		}
		return false, desktop.Notify(ctx, k.Title, m.Text)
	}
	agreed := cmd.Wait() == nil
	return agreed && m.Button != "", nil
}

func (k KDialog) command(ctx context.Context, args ...string) *exec.Cmd {
	return exec.CommandContext(ctx, "kdialog", append([]string{"--title", "Lockstep: " + k.Title}, args...)...)
}

// richText keeps kdialog from interpreting the markup and backslashes in a file's name.
func richText(plain string) string {
	escaper := strings.NewReplacer("\n", "<br>", `\`, "&#92;")
	return "<qt>" + escaper.Replace(html.EscapeString(plain)) + "</qt>"
}

// copyWithKlipper uses Plasma's clipboard, which keeps the text after this process ends.
func copyWithKlipper(ctx context.Context, text string) error {
	bus, err := desktop.SessionBus()
	if err != nil {
		return fmt.Errorf("reach the clipboard: %w", err)
	}
	defer bus.Close()
	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()
	klipper := bus.Object("org.kde.klipper", "/klipper")
	return klipper.CallWithContext(ctx, "org.kde.klipper.klipper.setClipboardContents", 0, text).Err
}
