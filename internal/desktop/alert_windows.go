package desktop

import (
	"strings"

	"golang.org/x/sys/windows"
)

// Alert shows an error in a message box, and returns once the user has closed that. Unlike a notification, it has room
// for a few paragraphs, and Windows never hides it. It reports whether the box was shown.
func Alert(title string, paragraphs ...string) (wasShown bool) {
	if !loggedIn() {
		return false
	}
	var lines []string
	for _, paragraph := range paragraphs {
		lines = append(lines, printable(paragraph))
	}
	body := strings.Join(lines, "\n\n")
	const style = windows.MB_ICONERROR | windows.MB_SETFOREGROUND
	button, _ := windows.MessageBox(0, windows.StringToUTF16Ptr(body), windows.StringToUTF16Ptr(printable(title)), style)
	return button != 0 // It is 0 after a failure.
}
