//go:build windows || darwin

package desktop

import "github.com/cli/browser"

func open(target string) error { return browser.OpenURL(target) }
