package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
)

// data is the input of a workload. It is generated once and copied for each run.
type data struct {
	path string // a directory or a file
	tree tree   // the directory's contents, or the file under the name "."
}

// dataset returns the named data, calling fill to generate it on first use.
func (b *bench) dataset(name string, fill func(path string) error) (*data, error) {
	if d := b.data[name]; d != nil {
		return d, nil
	}
	d := &data{path: filepath.Join(b.fs, "data", name)}
	if err := os.MkdirAll(filepath.Dir(d.path), 0o755); err != nil {
		return nil, err
	}
	if err := fill(d.path); err != nil {
		return nil, fmt.Errorf("generate dataset %s: %w", name, err)
	}
	e, _, err := statEntry(d.path)
	if err != nil {
		return nil, err
	}
	if e.kind == fs.ModeDir {
		d.tree, _, _, err = snapshot(d.path)
	} else {
		e.sum, err = sumFile(d.path, make([]byte, 256<<10))
		d.tree = tree{".": e}
	}
	if err != nil {
		return nil, err
	}
	b.data[name] = d
	return d, syncFS(b.fs)
}

// source returns a copy of GOROOT/src, or of a subtree if -scale is below 1.
func (b *bench) source() (*data, error) {
	return b.dataset("src", func(p string) error {
		out, err := exec.Command("go", "env", "GOROOT").Output()
		if err != nil {
			return err
		}
		from := filepath.Join(strings.TrimSpace(string(out)), "src")
		if b.scale < 1 {
			from = filepath.Join(from, "internal")
		}
		return run("cp", "-a", from, p)
	})
}

// randomFile returns an incompressible file of size bytes, scaled by -scale.
func (b *bench) randomFile(name string, size int64) (*data, error) {
	size = max(int64(float64(size)*b.scale), 1<<20)
	return b.dataset(name, func(p string) error {
		f, err := os.Create(p)
		if err != nil {
			return err
		}
		_, err = io.CopyN(f, noise(name), size)
		return errors.Join(err, f.Close())
	})
}

// randomTree returns n files of size bytes, 100 per directory. The count is scaled by -scale.
func (b *bench) randomTree(name string, n, size int) (*data, error) {
	return b.dataset(name, func(p string) error {
		return writeRandomTree(p, name, b.scaleCount(n), size, func(string, []byte) error { return nil })
	})
}

// scaleCount applies -scale to a number of files.
func (b *bench) scaleCount(n int) int { return max(int(float64(n)*b.scale), 10) }

// randomTreePath returns the path of file i in a random tree.
func randomTreePath(i int) string { return fmt.Sprintf("d%04d/f%02d", i/100, i%100) }

// writeRandomTree writes n files of size bytes below root. It calls created with the relative
// path of each file and directory, and with the content of each file.
func writeRandomTree(root, seed string, n, size int, created func(name string, content []byte) error) error {
	r := noise(seed)
	buf := make([]byte, size)
	for i := range n {
		name := randomTreePath(i)
		file := filepath.Join(root, filepath.FromSlash(name))
		if i%100 == 0 {
			if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
				return err
			}
			if err := created(path.Dir(name), nil); err != nil {
				return err
			}
		}
		if _, err := io.ReadFull(r, buf); err != nil {
			return err
		}
		if err := os.WriteFile(file, buf, 0o644); err != nil {
			return err
		}
		if err := created(name, buf); err != nil {
			return err
		}
	}
	return nil
}

// noise returns an endless, deterministic stream of random bytes.
func noise(seed string) io.Reader {
	var key [32]byte
	copy(key[:], seed)
	return rand.NewChaCha8(key)
}

// stage copies d next to the roots. It can then be renamed into one, so that the copy is not
// measured.
func (b *bench) stage(ctx context.Context, d *data, dir string) (string, error) {
	staged := filepath.Join(dir, "staged")
	if err := run("cp", "-a", d.path, staged); err != nil {
		return "", err
	}
	return staged, syncFS(b.fs)
}

// treeAt returns the expected tree of a root that contains d at the path name.
func (d *data) treeAt(name string) (tree, error) {
	if e, ok := d.tree["."]; ok {
		return tree{name: e}, nil
	}
	e, _, err := statEntry(d.path)
	return d.tree.nest(name, e.mode), err
}
