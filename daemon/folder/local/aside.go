package local

import "github.com/lockstep-sync/lockstep/internal/id"

func asideKey(f id.Folder, p id.Path) []byte { return append(folderKey(keyAside, f), p...) }

// AsideMark returns what SetAsideMark stored for a path.
func (d *DB) AsideMark(f id.Folder, p id.Path) (mark string, ok bool, err error) {
	value, ok, err := d.kv.Get(asideKey(f, p))
	return string(value), ok, err
}

// SetAsideMark records that a file which was set aside has been dealt with. Package aside defines the marks.
func (b *Batch) SetAsideMark(f id.Folder, p id.Path, mark string) {
	b.kv.Set(asideKey(f, p), []byte(mark))
}
