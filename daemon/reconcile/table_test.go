package reconcile

import (
	"os"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
)

// conditions are the words of testdata/decisions.txt, by column.
var conditions = []map[string]func(w *world) bool{
	{ // disk
		"ignored":             func(w *world) bool { return w.d.Ignored && w.d.Stat.Kind != vfs.Absent },
		"outside":             func(w *world) bool { return w.d.Outside && w.d.Stat.Kind != vfs.Absent },
		"directory":           func(w *world) bool { return w.d.Stat.Kind == vfs.Dir },
		"unreadable":          func(w *world) bool { return w.d.Blocked },
		"special":             func(w *world) bool { return w.d.Stat.Kind == vfs.Other },
		"as recorded":         func(w *world) bool { return w.r.Stat.Same(w.d.Stat) },
		"gone":                func(w *world) bool { return w.r.Lineage != Unrecorded && w.d.Stat.Kind == vfs.Absent },
		"not hashed":          func(w *world) bool { return !w.d.Hashed },
		"equal to the record": func(w *world) bool { return w.r.Lineage != Unrecorded && w.d.Entry == w.r.Entry },
		"equal to the head":   func(w *world) bool { return w.d.Entry == w.h.Entry },
		"the head's content":  func(w *world) bool { return w.d.Entry.SameContent(w.h.Entry) },
	},
	{ // own change
		"yes": func(w *world) bool { return w.q.Sequence != 0 },
		"no":  func(w *world) bool { return w.q.Sequence == 0 },
	},
	{ // recorded
		"none":        func(w *world) bool { return w.r.Lineage == Unrecorded },
		"held":        func(w *world) bool { return w.r.Lineage == Held },
		"newer":       func(w *world) bool { return w.r.Lineage == Ahead },
		"foreign":     func(w *world) bool { return w.r.Lineage == Foreign },
		"outside":     func(w *world) bool { return w.r.Outside },
		"with a base": func(w *world) bool { return !w.r.Base.IsNone() },
	},
	{ // head
		"absent":       func(w *world) bool { return w.h.Entry.Kind == meta.Absent },
		"forgotten":    func(w *world) bool { return w.h.Entry.Kind == meta.Absent && w.h.Forgotten },
		"no directory": func(w *world) bool { return w.h.Entry.Kind != meta.Dir },
		"as recorded":  func(w *world) bool { return w.h.Entry == w.r.Entry },
	},
}

// answers are what the table's last column stands for.
var answers = map[string]func(w *world) Decision{
	"nothing":          func(*world) Decision { return Decision{} },
	"materialize":      func(*world) Decision { return Decision{Action: Materialize} },
	"let go":           func(*world) Decision { return Decision{Action: LetGo} },
	"wait (outcome)":   func(*world) Decision { return Decision{Action: Wait, Why: ForOutcome} },
	"wait (log)":       func(*world) Decision { return Decision{Action: Wait, Why: ForLog} },
	"wait (hash)":      func(*world) Decision { return Decision{Action: Wait, Why: ForHash} },
	"wait (access)":    func(*world) Decision { return Decision{Action: Wait, Why: ForAccess} },
	"wait (ignored)":   func(*world) Decision { return Decision{Action: Wait, Why: ForIgnored} },
	"adopt the head":   func(w *world) Decision { return Decision{Action: Adopt, Base: w.h.Base(), Entry: w.h.Entry} },
	"adopt the record": func(w *world) Decision { return Decision{Action: Adopt, Base: w.r.Base, Entry: w.r.Entry} },
	"adopt the content": func(w *world) Decision {
		return Decision{Action: Adopt, Base: w.h.Base(), Entry: w.d.Entry}
	},
	"propose the record, without a base": func(w *world) Decision {
		return proposes(meta.Change{Op: meta.OpPut, Entry: w.r.Entry, Mask: meta.FieldsAll})
	},
	"propose the deletion, on the own change": func(w *world) Decision {
		return proposes(meta.Change{Op: meta.OpDelete, Mask: meta.DeleteAlone, Base: meta.Base{Own: w.q.Sequence}})
	},
	"propose the deletion, on the record's base": func(w *world) Decision {
		return proposes(meta.Change{Op: meta.OpDelete, Mask: meta.DeleteAlone, Base: w.r.Base})
	},
	"propose all, on the own change": func(w *world) Decision {
		return proposes(meta.Change{Op: meta.OpPut, Base: meta.Base{Own: w.q.Sequence}, Entry: w.d.Entry, Mask: meta.FieldsAll})
	},
	"propose all, without a base": func(w *world) Decision {
		return proposes(meta.Change{Op: meta.OpPut, Entry: w.d.Entry, Mask: meta.FieldsAll})
	},
	"propose what differs, on the own change": func(w *world) Decision {
		return proposes(meta.Change{Op: meta.OpPut, Base: meta.Base{Own: w.q.Sequence}, Entry: w.d.Entry, Mask: Mask(w.r.Entry, w.d.Entry)})
	},
	"propose what differs, on the record's base": func(w *world) Decision {
		return proposes(meta.Change{Op: meta.OpPut, Base: w.r.Base, Entry: w.d.Entry, Mask: Mask(w.r.Entry, w.d.Entry)})
	},
}

func proposes(c meta.Change) Decision {
	c.Path = "p"
	return Decision{Action: Propose, Change: c}
}

// tableRow is one row: for each column the conditions that must all hold, each any of some.
type tableRow struct {
	text    string
	columns [][][]func(*world) bool
	answer  func(*world) Decision
	reached int
}

func (r *tableRow) fits(w *world) bool {
	for _, all := range r.columns {
		for _, some := range all {
			ok := false
			for _, holds := range some {
				ok = ok || holds(w)
			}
			if !ok {
				return false
			}
		}
	}
	return true
}

// readTable reads the decision table of testdata/decisions.txt.
func readTable(t *testing.T) (rows []*tableRow) {
	t.Helper()
	text, err := os.ReadFile("testdata/decisions.txt")
	if err != nil {
		t.Fatal(err)
	}
	_, table, ok := strings.Cut(string(text), "| disk | own change | recorded | head | answer |\n| --- | --- | --- | --- | --- |\n")
	if !ok {
		t.Fatal("testdata/decisions.txt has no decision table")
	}
	table = strings.TrimSpace(table)
	for line := range strings.SplitSeq(table, "\n") {
		cells := strings.Split(strings.Trim(line, "| "), " | ")
		if len(cells) != len(conditions)+1 {
			t.Fatalf("%d cells in %q", len(cells), line)
		}
		r := &tableRow{text: line, answer: answers[cells[len(conditions)]]}
		if r.answer == nil {
			t.Fatalf("%q is no answer", cells[len(conditions)])
		}
		for i, words := range conditions {
			var all [][]func(*world) bool
			for part := range strings.SplitSeq(cells[i], ", ") {
				var some []func(*world) bool
				for word := range strings.SplitSeq(part, " or ") {
					holds := words[word]
					if word == "any" {
						holds = func(*world) bool { return true }
					}
					if holds == nil {
						t.Fatalf("%q is no condition of column %d, in %q", word, i+1, line)
					}
					some = append(some, holds)
				}
				all = append(all, some)
			}
			r.columns = append(r.columns, all)
		}
		rows = append(rows, r)
	}
	return rows
}

// TestDecisionTable: the first row of testdata/decisions.txt that fits says what Decide answers,
// in every situation of the small world; every situation has a row, and every row one.
func TestDecisionTable(t *testing.T) {
	rows, ws, bad := readTable(t), worlds(), 0
	for i := range ws {
		w := &ws[i]
		var row *tableRow
		for _, r := range rows {
			if r.fits(w) {
				row = r
				break
			}
		}
		if row == nil {
			t.Fatalf("%s: no row fits", w.name)
		}
		row.reached++
		if got, want := Decide("p", w.h, w.q, w.r, w.d), row.answer(w); got != want {
			t.Errorf("%s:\n  %s\n  want %+v\n  got  %+v", w.name, row.text, want, got)
			if bad++; bad == 5 {
				t.FailNow()
			}
		}
	}
	for _, r := range rows {
		if r.reached == 0 {
			t.Errorf("nothing comes to the row %s", r.text)
		}
	}
	t.Logf("%d situations, %d rows", len(ws), len(rows))
}
