package home

import "github.com/lockstep-sync/lockstep/internal/spelling"

// SaveTitle durably writes TitleFile, if written is not a plain name already.
func (h Dir) SaveTitle(written string) error {
	title := spelling.MachineTitle(spelling.MachineName(written), written)
	if title == "" {
		return nil
	}
	return WriteJSON(h.Path(TitleFile), title)
}

// LoadTitle reads TitleFile. It returns "" if there is no such file. The machine may have another name by now.
func (h Dir) LoadTitle() (title string, err error) {
	err = ReadJSON(h.Path(TitleFile), &title)
	return title, err
}
