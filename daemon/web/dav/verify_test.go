package dav

import (
	"errors"
	"io"
	"net/http"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/web/access"
	"github.com/lockstep-sync/lockstep/daemon/web/resumable"
)

func TestVerifier(t *testing.T) {
	t.Parallel()
	const sha1OfABC = "SHA1:a9993e364706816aba3e25717850c26c9cd0d89d"
	for _, test := range []struct {
		checksum, length string
		want             error
	}{
		{"", "", nil},
		{sha1OfABC, "3", nil},
		{"sha1:A9993E364706816ABA3E25717850C26C9CD0D89D", "", nil},
		{"MD5:900150983cd24fb0d6963f7d28e17f72", "", nil},
		{"SHA256:ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad", "", nil},
		{"SHA3-256:3a985da74fe225b2045c172d6bd390bd855f086e3e9d525b46bfe24511431532", "", nil},
		{"Adler32:24d0127", "", nil},
		{"ADLER32:024d0127", "", nil},
		{"FUTURE:12", "", nil},
		{"SHA1:00", "", errDamaged},
		{"MD5:00", "", errDamaged},
		{"SHA256:00", "", errDamaged},
		{"SHA3-256:00", "", errDamaged},
		{"Adler32:00", "", errDamaged},
		{sha1OfABC + " MD5:00", "", errDamaged},
		{sha1OfABC, "4", errDamaged},
		{"", "0", errDamaged},
		{"SHA1:00 " + sha1OfABC, "", errBadHeader},
		{"SHA1", "", errBadHeader},
		{"", "-1", errBadHeader},
	} {
		v, err := newVerifier(http.Header{"Oc-Checksum": {test.checksum}, "Oc-Total-Length": {test.length}})
		if err == nil {
			io.WriteString(v, "abc")
			err = v.check()
		}
		if !errors.Is(err, test.want) {
			t.Errorf("checksum %q, length %q: got %v, want %v", test.checksum, test.length, err, test.want)
		}
	}
}

func TestDamagedUploadMayWorkNextTime(t *testing.T) {
	t.Parallel()
	c := &call{files: &access.Namespace{}}
	if !c.mayPass(errDamaged) || !c.mayPass(fromUploads(resumable.ErrWrongLength)) {
		t.Error("the desktop client would be left to delete its file")
	}
}
