package meta

import "slices"

// modelRecord is one conflict, resolved by what users do to the copy.
type modelRecord struct {
	kind       string
	path, copy string // copy "": decided by rule
	hidden     bool
	was        Entry // the copy's newest content
	state      string
}

// settle resolves the open records that versions just written at some paths decide.
func (m *model) settle(written ...string) {
	for _, r := range m.records {
		atPath, atCopy := slices.Contains(written, r.path), slices.Contains(written, r.copy)
		if r.state != "open" || !atPath && !atCopy {
			continue
		}
		path, _ := m.newest(r.path)
		was := r.path
		if to := m.wentTo(r.path); atPath && to != "" {
			r.path = to
			path, _ = m.newest(to)
		}
		other, _ := m.newest(r.copy)
		same := path.live().Kind != Absent && path.e.SameContent(r.was)
		switch {
		case r.hidden && atCopy && other.loser && other.live().Kind != Absent:
			r.hidden = false
		case r.hidden:
			if path.rev == m.rev && same {
				r.state = "resolved other"
			}
		case other.e.Kind == Absent && other.to != "":
			r.state = "resolved both"
		case other.e.Kind == Absent && same:
			r.state = "resolved other"
		case other.e.Kind == Absent:
			r.state = "resolved current"
		}
		if r.state != "open" && !r.hidden {
			r.path = was // a record that a copy's end resolves says where the path was
		}
		if atCopy && (!r.hidden || other.hidden) {
			r.was = other.e
		}
	}
}

// reopened is the record of what goes on without a copy after its record was resolved,
// nil where the path has its content or the record is open: else nobody would hear of it.
func (m *model) reopened(record int, copy string, e Entry) *modelRecord {
	if record == 0 || m.records[record-1].state == "open" {
		return nil
	}
	r := m.records[record-1]
	if v, _ := m.newest(r.path); v.live().Kind != Absent && v.e.SameContent(e) {
		return nil
	}
	return &modelRecord{kind: r.kind, path: r.path, copy: copy, hidden: true, was: e, state: "open"}
}

func (m *model) automatic(p string) {
	m.records = append(m.records, &modelRecord{kind: "edit/delete", path: p, state: "automatic"})
}
