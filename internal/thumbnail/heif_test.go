package thumbnail

import (
	"bytes"
	"slices"
	"testing"
)

func TestSharedMetadataLinks(t *testing.T) {
	// A link has the ID of its source, the number of its targets, and their IDs.
	for name, tt := range map[string]struct{ version, toOne, toTwo []byte }{
		"short IDs": {[]byte{0, 0, 0, 0}, []byte{0, 9, 0, 1, 0, 5}, []byte{0, 9, 0, 2, 0, 5, 0, 6}},
		"long IDs":  {[]byte{1, 0, 0, 0}, []byte{0, 0, 0, 9, 0, 1, 0, 0, 0, 5}, []byte{0, 0, 0, 9, 0, 2, 0, 0, 0, 5, 0, 0, 0, 6}},
	} {
		references := box("iref", tt.version, box("dimg", tt.toTwo), box("cdsc", tt.toOne), box("cdsc", tt.toTwo))
		file := slices.Concat(box("ftyp", []byte("heic")), box("meta", make([]byte, 4), references))
		want := []int64{int64(bytes.LastIndex(file, []byte("cdsc")))}
		if got := sharedMetadataLinks(bytes.NewReader(file)); !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
	}
	if got := sharedMetadataLinks(bytes.NewReader(sampleHEIC)); got != nil {
		t.Errorf("a file without links: got %v", got)
	}
}
