package cli

import (
	"fmt"
	"io"
	"strings"
	"time"
)

const (
	// barInterval is the minimum time between redraws on a terminal.
	barInterval = 100 * time.Millisecond
	// lineInterval is the minimum time between progress lines when stderr is not a terminal.
	lineInterval = 5 * time.Second
	barWidth     = 24
)

// progress reports a command's progress on stderr, as a bar on a terminal and as occasional
// lines elsewhere. It prints nothing during the first interval, so quick commands stay silent.
// It is not safe for concurrent use.
type progress struct {
	w     io.Writer
	now   func() time.Time
	term  bool
	label string
	next  time.Time // earliest time of the next update
	shown bool      // a bar is on the screen
}

func (a *app) progress(label string) *progress {
	p := &progress{w: a.Err, now: a.Now, term: a.terminal(a.Err), label: label}
	p.next = p.now().Add(p.every())
	return p
}

func (p *progress) every() time.Duration {
	if p.term {
		return barInterval
	}
	return lineInterval
}

// show reports that done of total units are complete. A total of 0 means unknown. detail is
// text such as "12 of 40 files".
func (p *progress) show(done, total int64, detail string) {
	now := p.now()
	if now.Before(p.next) {
		return
	}
	p.next = now.Add(p.every())
	share := ""
	if total > 0 {
		share = fmt.Sprintf("%3d%% ", 100*min(done, total)/total)
	}
	if !p.term {
		fmt.Fprintf(p.w, "%s: %s%s\n", p.label, strings.TrimLeft(share, " "), detail)
		return
	}
	if total > 0 {
		n := int(barWidth * min(done, total) / total)
		share += "[" + strings.Repeat("#", n) + strings.Repeat(".", barWidth-n) + "] "
	}
	fmt.Fprintf(p.w, "\r\x1b[K%s", truncateRight(p.label+": "+share+detail, terminalWidth(p.w)-1))
	p.shown = true
}

// clear erases the bar. Call it before printing anything else, and when finished.
func (p *progress) clear() {
	if p.shown {
		fmt.Fprint(p.w, "\r\x1b[K")
		p.shown = false
	}
}

// slowNoticeDelay is how long a command runs before it explains the delay.
const slowNoticeDelay = 20 * time.Second

// noticeIfSlow prints text unless done is called within slowNoticeDelay. The caller must not print
// anything until done returns.
func (a *app) noticeIfSlow(text string) (done func()) {
	printed := make(chan struct{})
	t := time.AfterFunc(slowNoticeDelay, func() {
		defer close(printed)
		a.notice(text)
	})
	return func() {
		if !t.Stop() {
			<-printed
		}
	}
}
