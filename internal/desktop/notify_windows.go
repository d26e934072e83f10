package desktop

import (
	"context"
	"fmt"
	"html"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/windows"
)

// toastScript shows the toast in its environment. It uses PowerShell's identity, because Windows drops the toasts of
// programs that no installer has registered.
const toastScript = `$ErrorActionPreference = 'Stop'; ` +
	`$toasts = [Windows.UI.Notifications.ToastNotificationManager,` +
	`Windows.UI.Notifications,ContentType=WindowsRuntime]; ` +
	`$xml = [Windows.Data.Xml.Dom.XmlDocument,Windows.Data.Xml.Dom,ContentType=WindowsRuntime]::new(); ` +
	`$xml.LoadXml($env:LOCKSTEP_TOAST); ` +
	`$app = '{1AC14E77-02E7-4E5D-B744-2EB1AE5198B7}\WindowsPowerShell\v1.0\powershell.exe'; ` +
	`$toasts::CreateToastNotifier($app).Show([Windows.UI.Notifications.ToastNotification]::new($xml))`

// loggedIn relies on services and SSH logins running in session 0.
func loggedIn() bool {
	var session uint32
	err := windows.ProcessIdToSessionId(windows.GetCurrentProcessId(), &session)
	return err == nil && session != 0
}

// notifyCommand keeps the text out of the command line, all of which PowerShell treats as code.
func notifyCommand(ctx context.Context, message Notification) *exec.Cmd {
	toast := fmt.Sprintf(`<toast activationType="protocol" launch="%s"><visual><binding template="ToastGeneric">`+
		`<text>%s</text><text>%s</text><text placement="attribution">Lockstep</text></binding></visual></toast>`,
		html.EscapeString(message.Link),
		html.EscapeString(printable(message.Title)),
		html.EscapeString(printable(message.Body)))
	program := filepath.Join(os.Getenv("SystemRoot"), `System32\WindowsPowerShell\v1.0\powershell.exe`)
	cmd := exec.CommandContext(ctx, program, "-NoProfile", "-NonInteractive", "-Command", toastScript)
	cmd.Env = append(os.Environ(), "LOCKSTEP_TOAST="+toast)
	cmd.SysProcAttr = &syscall.SysProcAttr{CreationFlags: windows.CREATE_NO_WINDOW}
	return cmd
}
