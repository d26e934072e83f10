package desktop

import (
	"strings"

	"golang.org/x/sys/windows"
)

// AskRetry shows an error in a message box with the buttons Retry and Cancel, and waits for the user's choice.
// Unlike a notification, the box has room for a few paragraphs, and Windows never hides it.
func AskRetry(title string, paragraphs ...string) Answer {
	if !loggedIn() {
		return NotAsked
	}
	var lines []string
	for _, paragraph := range paragraphs {
		lines = append(lines, printable(paragraph))
	}
	body := strings.Join(lines, "\n\n")
	const style = windows.MB_RETRYCANCEL | windows.MB_ICONERROR | windows.MB_SETFOREGROUND
	button, _ := windows.MessageBox(0, windows.StringToUTF16Ptr(body), windows.StringToUTF16Ptr(printable(title)), style)
	const failed, retryButton = 0, 4 // IDRETRY
	switch button {
	case failed:
		return NotAsked
	case retryButton:
		return Retry
	}
	return Cancel
}
