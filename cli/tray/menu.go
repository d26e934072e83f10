//go:build linux || windows

package tray

import (
	"strings"

	"fyne.io/systray"
)

// menu is the icon and its menu. Lines are changed in place, because rebuilding would disturb a menu that is open.
// There are no submenus, because panels that use libdbusmenu can lose their lines after a restart.
// Only one goroutine may use it.
type menu struct {
	clicks chan *line
	state  state

	headline, failure                  *line
	details, controls, recent, folders list
}

// line is an item of the menu, with what it shows.
type line struct {
	item *systray.MenuItem
	entry
}

// list is room for a varying number of lines.
type list []*line

func newMenu() *menu {
	m := &menu{clicks: make(chan *line)}
	m.headline = m.addLine()
	m.details = m.addList(maxDetails)
	m.failure = m.addLine()
	systray.AddSeparator()
	m.controls = m.addList(maxControls)
	m.addLine().set(entry{"Open the web interface", homePage})
	m.folders = m.addList(1 + maxFolders)
	m.recent = m.addList(1 + maxRecent)
	systray.AddSeparator()
	m.addLine().set(entry{"Quit the tray icon", quit{}})
	return m
}

func (m *menu) addList(size int) (l list) {
	for range size {
		l = append(l, m.addLine())
	}
	return l
}

func (m *menu) addLine() *line {
	item := systray.AddMenuItem("", "")
	l := &line{item: item}
	item.Hide()
	go func() {
		for range item.ClickedCh {
			m.clicks <- l
		}
	}()
	return l
}

// show tells the panel only what has changed.
func (m *menu) show(v view) error {
	if v.headline != m.headline.label {
		systray.SetTooltip(fit("Lockstep: " + v.headline))
		m.failure.set(entry{})
	}
	m.headline.set(entry{label: v.headline})
	m.details.set(v.details)
	m.controls.set(v.controls)
	m.folders.set(section("Folders", v.folders))
	m.recent.set(section("Recent files", v.recent))
	if v.state != m.state {
		icon, err := loadIcon(v.state)
		if err != nil {
			return err
		}
		systray.SetIcon(icon)
		m.state = v.state
	}
	return nil
}

// section indents entries under a heading.
func section(heading string, entries []entry) []entry {
	if len(entries) == 0 {
		return nil
	}
	out := []entry{{label: heading}}
	for _, e := range entries {
		out = append(out, entry{"    " + e.label, e.action})
	}
	return out
}

func (l list) set(entries []entry) {
	for i, line := range l {
		if i < len(entries) {
			line.set(entries[i])
		} else {
			line.set(entry{})
		}
	}
}

func (l *line) set(e entry) {
	if e == l.entry {
		return
	}
	l.entry = e
	if e.label == "" {
		l.item.Hide()
		return
	}
	l.item.SetTitle(strings.ReplaceAll(fit(e.label), mnemonic, mnemonic+mnemonic))
	if e.action == nil {
		l.item.Disable()
	} else if l.item.Disabled() {
		l.item.Enable()
	}
	l.item.Show()
}
