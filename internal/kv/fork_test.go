package kv

import "testing"

func TestForkIsIsolated(t *testing.T) {
	db, err := Open("", Options{InMemory: true})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	write := func(s Store, add, remove string) {
		b := s.NewBatch()
		for _, k := range []byte(add) {
			b.Set([]byte{k}, nil)
		}
		b.Delete([]byte(remove))
		if err := b.Commit(false); err != nil {
			t.Fatal(err)
		}
	}
	write(db, "ab", "z")
	fork, err := db.Fork()
	if err != nil {
		t.Fatal(err)
	}
	defer fork.Close()
	write(db, "c", "a")
	write(fork, "d", "b")
	if err := db.ReleaseMemory(); err != nil {
		t.Fatal(err)
	}
	for want, s := range map[string]Store{"bc": db, "ad": fork} {
		got := ""
		for _, k := range []byte("abcd") {
			if _, ok, err := s.Get([]byte{k}); err != nil {
				t.Fatal(err)
			} else if ok {
				got += string(k)
			}
		}
		if got != want {
			t.Errorf("%T has %q, want %q", s, got, want)
		}
	}
}
