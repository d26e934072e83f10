package logfile

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Only on Windows does a reader prevent the rotation.
func TestFullLogThatAnotherProgramReads(t *testing.T) {
	path := filepath.Join(t.TempDir(), "daemon.log")
	log := New(path, 1)
	defer log.Close()
	var want string
	write := func(text string) {
		t.Helper()
		if _, err := io.WriteString(log, text); err != nil {
			t.Fatal(err)
		}
		want += text
	}

	write(strings.Repeat("x", 1<<20-1))
	reader, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	write("while it is open\n")
	write("while it is still open\n")
	reader.Close()
	write("after it was closed\n")

	files, _ := filepath.Glob(filepath.Join(filepath.Dir(path), "*"))
	if len(files) != 2 {
		t.Fatalf("got the files %q, want an old and a new one", files)
	}
	older, _ := os.ReadFile(files[0])
	newer, _ := os.ReadFile(path)
	if got := string(older) + string(newer); got != want {
		t.Errorf("the files have %d bytes and end in %q, want %d bytes", len(got), newer, len(want))
	}
}
