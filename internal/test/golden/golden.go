// Package golden compares test output with files in the calling package's testdata directory,
// so that a format cannot change unnoticed.
//
// Golden files stand for data written by earlier releases. Each function returns the stored
// data so that the test can also check that it still decodes. The -update flag rewrites the
// files. Use it only for formats that have not been released.
package golden

import (
	"bytes"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite golden files (only for unreleased formats)")

// Bytes fails the test unless got equals the contents of testdata/name, which it returns.
func Bytes(t testing.TB, name string, got []byte) []byte {
	t.Helper()
	path := filepath.Join("testdata", name)
	if *update {
		if err := os.WriteFile(path, got, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got, want) {
		at := 0
		for at < min(len(got), len(want)) && got[at] == want[at] {
			at++
		}
		t.Fatalf("%s: the format has changed at byte %d: %d bytes, want %d\ngot  %.600q\nwant %.600q", path, at, len(got), len(want), got[at:], want[at:])
	}
	return want
}

// Text is like Bytes but takes a string.
func Text(t testing.TB, name, got string) string {
	t.Helper()
	return string(Bytes(t, name, []byte(got)))
}

// Lines is like Text but takes lines without their trailing newlines.
func Lines(t testing.TB, name string, lines []string) []string {
	t.Helper()
	stored := Text(t, name, strings.Join(lines, "\n")+"\n")
	return strings.Split(strings.TrimSuffix(stored, "\n"), "\n")
}

// Stored returns the contents of testdata/name without comparing them. Use it when the encoding
// is not deterministic but must remain readable. With -update, it stores fresh first.
func Stored(t testing.TB, name string, fresh []byte) []byte {
	t.Helper()
	if !*update {
		data, err := os.ReadFile(filepath.Join("testdata", name))
		if err != nil {
			t.Fatal(err)
		}
		return data
	}
	return Bytes(t, name, fresh)
}
