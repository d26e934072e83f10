package content_test

import "testing"

// A removed file cannot be read any more, so the packer must stop trying, and must not claim to have stored it.
func TestPackerGivesUpRemovedFile(t *testing.T) {
	f := newFixture(t)
	row := f.changeWhileWaiting(fixture.remove)
	if f.isPacked(row) {
		t.Error("the removed file counts as packed")
	}
}
