package desktop

import (
	"context"
	"strings"
	"unicode"
)

// maxText is the number of characters at which a title or body is cut off.
const maxText = 400

// Notification is a message on the desktop. Its title and body are plain text, and may contain untrusted names.
type Notification struct {
	Title, Body string
	// Click, if set, is called in a new goroutine when the user clicks the notification while its Notifier is open.
	Click func()
	// Link is the URL that a click opens on Windows, which cannot call back. It is stored, so it must not be secret.
	Link string
}

// Notify shows one notification that has no action. It fails with ErrNoDesktop if there is nowhere to show it.
func Notify(ctx context.Context, title, body string) error {
	notifier, err := NewNotifier()
	if err != nil {
		return err
	}
	defer notifier.Close()
	return notifier.Show(ctx, Notification{Title: title, Body: body})
}

// printable returns text as one line of valid UTF-8, without the characters that change its direction.
func printable(text string) string {
	if runes := []rune(text); len(runes) > maxText {
		text = string(runes[:maxText]) + "…"
	}
	return strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return ' '
		}
		return r
	}, text)
}
