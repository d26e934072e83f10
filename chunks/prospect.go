package chunks

import "fmt"

// A Prospect is the room for a folder that has not been added yet, in bytes.
type Prospect struct {
	// Files is the room for its files, above the reserve.
	Files int64
	// History is the room for its history once the files have arrived. Import is the part that Imports allows.
	History, Import int64
	// Spare is the part of History that leaves Space.Low false, so that later versions are stored too.
	Spare int64
	// HistoryDisk is the size of the disk that would receive the history first.
	HistoryDisk int64
	// SameDisk is true if the folder appears to be on the disk of Options.Dir.
	SameDisk bool
}

// Prospect applies the store's rules to a folder that has yet to receive incoming bytes. free and total describe
// its disk.
func (s *Store) Prospect(free, total uint64, incoming int64) (Prospect, error) {
	a := s.writer.space
	mainFree, mainTotal, err := a.diskOf(mainDir)
	if err != nil {
		return Prospect{}, fmt.Errorf("measure the disk of the packs: %w", err)
	}
	describe := func(free, total uint64) disk {
		return disk{clampSize(free), clampSize(total), int64(a.reserve.Of(total))}
	}
	main, own := describe(mainFree, mainTotal), describe(free, total)
	forOthers := a.expectedOn(own)
	p := Prospect{
		Files:       max(0, own.free-own.reserve-forOthers),
		HistoryDisk: main.total,
		SameDisk:    own.total == main.total, // as in Imports.Room
	}
	addRoom := func(d disk, expected int64) {
		p.History += max(0, d.room()-expected)
		p.Spare += max(0, d.spare()-expected)
		p.Import += d.importRoom(expected)
	}
	addRoom(own, forOthers+incoming)
	if !p.SameDisk {
		addRoom(main, a.expectedOn(main))
	}
	if main.short() && own.room() > main.room() {
		p.HistoryDisk = own.total
	}
	p.Import = storable(p.Import, p.History, max(main.total, own.total))
	return p, nil
}
