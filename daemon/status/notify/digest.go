package notify

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/home"
)

const (
	day = 24 * time.Hour
	// topicPause is the minimum time between two notifications on one topic.
	topicPause = 15 * time.Minute
	// remindAfter is when a condition that has lasted is shown again.
	remindAfter = 7 * day
	// forgetAfter is how long a condition must be seen to be gone before its return is news. Most are missing from
	// the status just after a start.
	forgetAfter = 10 * time.Minute
	// flushInterval limits how often the state is written when nothing was shown.
	flushInterval = 10 * time.Minute
)

// digest decides what the desktop shows, and when. Nothing counts as reported until it has been shown, so what happens
// before a login or during a topic's pause comes later, if it still matters.
type digest struct {
	file      string
	log       *slog.Logger
	conflicts *conflictLister
	unsent    *unsentFinder

	saved   desktopState
	dirty   bool
	flushed time.Time
	// present and absent say since when this process has seen, or not seen, the condition with each key.
	present, absent map[string]time.Time
}

// desktopState is the content of home.ShownFile.
type desktopState struct {
	savedState
	// Conditions, by key, and Topics say when each was last shown.
	Conditions map[string]time.Time `json:"conditions"`
	Topics     map[topic]time.Time  `json:"topics"`
	Sent       map[string]sentMark  `json:"sent"` // by folder ID
}

func newDigest(h home.Dir, node api.Service, log *slog.Logger) *digest {
	d := &digest{file: h.Path(home.ShownFile), log: log, conflicts: newConflictLister(node, log)}
	if err := home.ReadJSON(d.file, &d.saved); err != nil {
		log.Warn("desktop notifications may be repeated", "error", err)
	}
	d.saved.Conflicts = orEmpty(d.saved.Conflicts)
	d.saved.Conditions = orEmpty(d.saved.Conditions)
	d.saved.Topics = orEmpty(d.saved.Topics)
	d.saved.Sent = orEmpty(d.saved.Sent)
	d.unsent = &unsentFinder{node: node, marks: d.saved.Sent, folders: make(map[string]*folderWatch)}
	return d
}

func orEmpty[K comparable, V any](m map[K]V) map[K]V {
	if m == nil {
		return make(map[K]V)
	}
	return m
}

// check shows at most one message, with everything in st that is due.
func (d *digest) check(ctx context.Context, st api.Status, now time.Time, show func(message) error) error {
	unsent, marksChanged := d.unsent.find(ctx, st, now)
	d.dirty = d.dirty || marksChanged
	due := d.dueConditions(append(conditionItems(st), unsent...), now)

	conflictMarks := maps.Clone(d.saved.Conflicts)
	if !d.pauses(topicConflict, now) {
		for _, e := range d.conflicts.newConflicts(ctx, st, conflictMarks) {
			due = append(due, conflictItem(st.Folders, e))
		}
	}
	var alerts []uint64
	for _, a := range st.Alerts {
		switch news := alertItem(a); {
		case a.Activity: // It is not marked as shown, because it needs a decision again if its cause returns.
			continue
		case slices.Contains(d.saved.Alerts, a.ID):
		case d.pauses(news.topic, now):
			continue
		default:
			due = append(due, news)
		}
		alerts = append(alerts, a.ID)
	}
	if len(due) == 0 {
		if now.Sub(d.flushed) >= flushInterval && d.dirty {
			d.flushed = now
			d.flush()
		}
		return nil
	}

	if err := show(combine(due)); err != nil {
		d.conflicts.listAgain()
		return err
	}
	d.saved.Conflicts = conflictMarks
	if len(alerts) > 0 { // A halted node lists none.
		d.saved.Alerts = alerts
	}
	d.record(due, now)
	return nil
}

// dueConditions returns those of the current conditions that have lasted long enough, and are news.
func (d *digest) dueConditions(current []item, now time.Time) (due []item) {
	since := func(times map[string]time.Time, key string) time.Time {
		if t, ok := times[key]; ok {
			return t
		}
		return now
	}
	present := make(map[string]time.Time)
	for _, c := range current {
		if _, isRepeat := present[c.key]; isRepeat {
			continue
		}
		present[c.key] = since(d.present, c.key)
		hasLasted := now.Sub(present[c.key]) >= c.delay
		if hasLasted && !isWithin(remindAfter, d.saved.Conditions[c.key], now) && !d.pauses(c.topic, now) {
			due = append(due, c)
		}
	}
	absent := make(map[string]time.Time)
	for key := range d.saved.Conditions {
		if _, ok := present[key]; ok {
			continue
		}
		absent[key] = since(d.absent, key)
		if now.Sub(absent[key]) >= forgetAfter {
			delete(d.saved.Conditions, key)
			d.dirty = true
		}
	}
	d.present = present
	d.absent = absent
	return due
}

// exit shows the error that stops the daemon. If a service manager keeps restarting it, that happens once a day.
func (d *digest) exit(cause error, now time.Time, show func(message) error) {
	text := api.ErrorText(cause)
	isRepeat := text == d.saved.ExitError && isWithin(day, d.saved.Topics[topicExit], now)
	if isRepeat || d.pauses(topicExit, now) {
		return
	}
	due := []item{{topic: topicExit, text: "Your files are not syncing: " + text + "."}}
	if err := show(combine(due)); err != nil {
		return // The daemon logs its cause anyway.
	}
	d.saved.ExitError = text
	d.record(due, now)
}

func (d *digest) pauses(t topic, now time.Time) bool {
	return isWithin(topicPause, d.saved.Topics[t], now)
}

// isWithin compares wall clocks, which count the time asleep. A clock that was set far back silences nothing.
func isWithin(limit time.Duration, then, now time.Time) bool {
	return now.Round(0).Sub(then).Abs() < limit
}

func (d *digest) record(shown []item, now time.Time) {
	for _, news := range shown {
		d.saved.Topics[news.topic] = now
		if news.key != "" {
			d.saved.Conditions[news.key] = now
		}
	}
	d.dirty = true
	d.flush()
}

// flush writes the state if it has changed. A failure is expected when the news is a full disk.
func (d *digest) flush() {
	if !d.dirty {
		return
	}
	if err := home.WriteJSON(d.file, d.saved); err != nil {
		d.log.Debug("desktop notifications may be repeated after a restart", "error", err)
		return
	}
	d.dirty = false
}
