package desktop

import "golang.org/x/sys/windows"

// Alert shows an error in a message box, and returns once the user has closed that. Unlike a notification, it has room
// for a few sentences, and Windows never hides it. It reports whether the box was shown.
func Alert(title, body string) (wasShown bool) {
	if !loggedIn() {
		return false
	}
	const style = windows.MB_ICONERROR | windows.MB_SETFOREGROUND
	button, _ := windows.MessageBox(0, windows.StringToUTF16Ptr(printable(body)), windows.StringToUTF16Ptr(printable(title)), style)
	return button != 0 // It is 0 after a failure.
}
