package command

import (
	"errors"
	"fmt"
	"go/constant"
	"io/fs"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/level"
	"github.com/lockstep-sync/lockstep/internal/test/golden"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// TestVocabulary checks that Requires puts each command, field and named value in the level that introduced it,
// and that it is still encoded as it was then.
func TestVocabulary(t *testing.T) {
	t.Parallel()
	words := vocabulary(t)
	for l := level.Floor; l <= level.Latest; l++ {
		path := fmt.Sprintf("testdata/levels/%d.txt", l)
		if int(l) == golden.LevelToRecord() {
			if err := golden.Record(path, []byte(words[l])); err != nil {
				t.Fatal(err)
			}
		}
		if diff := golden.Diff(sortedLines(recordedAt(t, l)), sortedLines(words[l])); diff != "" {
			t.Errorf("The commands of level %d differ from %s:\n%s"+
				"List anything new in additions, under a new level, and record that: see \"Adding a level\" in "+
				"CONTRIBUTING.md.\nIf only a Go name has changed, edit it in the file.", l, path, diff)
		}
	}
}

// recordedAt returns the recorded vocabulary of a level. That of level.Floor includes the levels below.
func recordedAt(t *testing.T, l level.Level) (words string) {
	first := l
	if l == level.Floor {
		first = golden.FirstLevel
	}
	for ; first <= l; first++ {
		recorded, err := os.ReadFile(fmt.Sprintf("testdata/levels/%d.txt", first))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			t.Fatal(err)
		}
		words += string(recorded)
	}
	return words
}

func sortedLines(text string) string { return strings.Join(slices.Sorted(strings.Lines(text)), "") }

func TestAdditionsAreRecorded(t *testing.T) {
	t.Parallel()
	for _, a := range additions {
		if a.level <= level.Floor || a.level > level.Latest {
			t.Errorf("an addition has level %d, want %d to %d", a.level, level.Floor+1, level.Latest)
		}
		_, err := os.Stat(fmt.Sprintf("../testdata/levels/%d.gob.zst", a.level))
		if err != nil && int(a.level) != golden.LevelToRecord() {
			t.Errorf("%v\nRun: LOCKSTEP_RECORD_LEVEL=%d go test -count=1 ./meta ./meta/command", err, a.level)
		}
	}
}

// vocabulary builds a command for each kind, field and named value. For each level, it returns a line for every
// such command that requires it, with a digest of the encoding.
func vocabulary(t *testing.T) map[level.Level]string {
	p := prober{t: t, values: make(map[string][]constant.Value)}
	for _, c := range slices.Concat(golden.Constants(t, "."), golden.Constants(t, "../entry")) {
		typ := c.Type().String()
		p.values[typ] = append(p.values[typ], c.Val())
	}
	words := make(map[level.Level]string)
	for _, k := range kinds {
		v := reflect.New(k.typ).Elem()
		p.visit = func(name string) {
			c := v.Interface().(Command)
			raw, err := encodeCommand(c)
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			words[Requires(c)] += fmt.Sprintf("%x %s\n", id.Sum(raw).Prefix(), name)
		}
		p.visit(k.typ.Name())
		p.probe(k.typ.Name(), v)
	}
	return words
}

// prober sets one field of a command at a time, and calls visit while it is set.
type prober struct {
	t      *testing.T
	values map[string][]constant.Value // the constants of each type
	visit  func(name string)
}

func (p prober) probe(name string, v reflect.Value) {
	defer v.Set(reflect.ValueOf(v.Interface()))
	try := func(name string, value any) {
		v.Set(reflect.ValueOf(value).Convert(v.Type()))
		p.visit(name)
	}
	switch values := p.values[v.Type().String()]; {
	case len(values) > 0:
		for _, value := range values {
			try(name+"="+value.ExactString(), constant.Val(value))
		}
	case v.Type() == reflect.TypeFor[time.Time]():
		try(name, time.Unix(1, 2))
	case v.CanInt() || v.CanUint():
		try(name, 1)
	case v.Kind() == reflect.Bool:
		try(name, true)
	case v.Kind() == reflect.String:
		try(name, "x")
	case v.Type() == reflect.TypeFor[map[string]string]():
		try(name, map[string]string{"x": "y"})
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		p.probe(name, v.Elem())
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		p.probe(name, v.Index(0))
	case v.Kind() == reflect.Array:
		p.probe(name, v.Index(0))
	case v.Kind() == reflect.Struct:
		if e, ok := v.Addr().Interface().(*entry.Entry); ok {
			e.Kind = entry.File // The fields of an absent entry are not encoded.
		}
		for field, value := range v.Fields() {
			if field.IsExported() {
				p.probe(name+"."+field.Name, value)
			}
		}
	default:
		p.t.Fatalf("%s: teach probe to set a %s", name, v.Type())
	}
}
