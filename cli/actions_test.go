package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/shelltest"
)

// trickyNames mean something to a shell, to the parser of flags, or in FOLDER:PATH@REV.
var trickyNames = slices.Concat(shelltest.HostileNames, strings.Fields(`
	- -- -h --force --home=x a:b docs: a@b a@3 a@head @ a/b@3 a=b a=~ a:~ ~ ~/a ~root {} {name} {folder} 7 FOLDER`),
	[]string{"Müller's 写真", "a\xffb"})

// addedByCommands has the arguments that a command passes although its action does not.
var addedByCommands = map[string][]string{
	"checkpoints":   {"sizes"},
	"folder/allow":  {"user"},
	"folders":       {"pending"},
	"log":           {"sample"},
	"public/status": {"check"},
	"tag":           {"rev.kind", "rev.text"}, // --delete ignores them.
	// The user has to supply or agree to these.
	"device/add":   {"folders"},
	"node/set":     {"addresses"},
	"public/on":    {"cert", "key"},
	"share/accept": {"send_existing"},
}

// refusesNames has the operations whose commands reject a name that no tag or machine can have.
var refusesNames = []string{"tag", "node/set"}

func TestActionsAndTheirCommandsMakeTheSameCall(t *testing.T) {
	t.Parallel()
	var actions []action.Action
	var lines []string
	for _, kind := range action.Kinds() {
		fields := fieldsOf(t, kind)
		for _, name := range append([]string{"sam"}, trickyNames...) {
			a := kind(valuesFor(fields, name)...)
			if !slices.Contains(lines, a.Command) {
				actions = append(actions, a)
				lines = append(lines, a.Command)
			}
		}
	}
	commands := shelltest.Run(t, lines)

	w := newFixture(t)
	w.env["HOME"] = "/home/sam"
	if err := os.WriteFile(filepath.Join(w.env["LOCKSTEP_HOME"], "node.json"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	root := newRootCommand(newApp(w.Deps))
	for i, a := range actions {
		want := flatten(t, requestOf(t, a))
		daemon := &callRecorder{op: a.Op}
		w.Service = func(string) api.Service { return daemon }
		w.err.Reset()
		exit := Main(t.Context(), w.Deps, withConsent(root, commands[i][1:]))
		if daemon.request == nil {
			name, _ := a.Args["name"].(string)
			mayRefuse := slices.Contains(refusesNames, a.Op) && name != "sam"
			if !mayRefuse || exit != exitUsage {
				t.Errorf("`%s` does not call %s: %s", a.Command, a.Op, &w.err)
			}
			continue
		}
		got := flatten(t, daemon.request)
		delete(got, "target.local") // The daemon prefers target.folder.
		args := flatten(t, a.Args)
		for _, field := range addedByCommands[a.Op] {
			if args[field] == "" {
				delete(got, field)
				delete(want, field)
			}
		}
		if !maps.Equal(got, want) {
			t.Errorf("`%s` calls %s with %q, but the action has %q", a.Command, a.Op, got, want)
		}
	}
}

func TestActionsLeaveMissingValuesToTheUser(t *testing.T) {
	t.Parallel()
	for _, kind := range action.Kinds() {
		blank := kind()
		requestOf(t, blank)
		fields := fieldsOf(t, kind)
		values := valuesFor(fields, "sam")
		filled := blank.Command
		for i, f := range fields {
			filled = strings.Replace(filled, f.standIn, "\x00"+strconv.Itoa(i), 1)
		}
		for i, value := range values {
			filled = strings.Replace(filled, "\x00"+strconv.Itoa(i), value, 1)
		}
		if want := kind(values...).Command; filled != want {
			t.Errorf("filling in `%s` gives `%s`, want `%s`", blank.Command, filled, want)
		}
	}
}

// The CLI would take such a name for a local path, or for the name of another folder.
func TestActionsRefuseInvalidFolderNames(t *testing.T) {
	t.Parallel()
	for _, kind := range action.Kinds() {
		fields := fieldsOf(t, kind)
		at := slices.IndexFunc(fields, func(f actionField) bool { return f.standIn == "FOLDER" })
		if at < 0 {
			continue
		}
		values := valuesFor(fields, "sam")
		values[at] = ""
		want := kind(values...)
		for _, name := range trickyNames {
			values[at] = name
			got := kind(values...)
			isLeftOut := got.Command == want.Command && maps.Equal(flatten(t, got.Args), flatten(t, want.Args))
			if !isName(name) && !isLeftOut {
				t.Errorf("the folder %q gives `%s` with %v", name, got.Command, got.Args)
			}
		}
	}
}

func TestShellActionsNameRealCommands(t *testing.T) {
	t.Parallel()
	call := regexp.MustCompile(`action\.Shell\(\s*"(?:sudo )?lockstep ([^"]*)"`)
	w := newFixture(t)
	err := filepath.WalkDir("../daemon", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".go" || strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := os.ReadFile(path)
		for _, match := range call.FindAllStringSubmatch(string(source), -1) {
			if err := checkUsage(w.Deps, strings.Fields(strings.ReplaceAll(match[1], "%s", "1"))); err != nil {
				t.Errorf("%s: `lockstep %s`: %v", path, match[1], err)
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestBrowsersAreShownNoFlags(t *testing.T) {
	t.Parallel()
	flag := regexp.MustCompile(` --?[a-zA-Z]`)
	for _, code := range reason.Codes() {
		m, _ := code.Message()
		for _, a := range m.Actions {
			showsCommand := a.Op == "" && a.Label == ""
			if showsCommand && flag.MatchString(a.Command) {
				t.Errorf("%s: a browser would show `%s`", code, a.Command)
			}
		}
	}
}

// checkUsage checks a command's name, its flags and the number of its arguments, without running it.
func checkUsage(d Deps, args []string) error {
	cmd, rest, err := newRootCommand(newApp(d)).Find(args)
	if err != nil {
		return err
	}
	cmd.InitDefaultHelpFlag()
	if err := cmd.ParseFlags(rest); err != nil || cmd.Flags().Changed("help") {
		return err
	}
	return cmd.ValidateArgs(cmd.Flags().Args())
}

// actionField describes one of the values from which an action is made.
type actionField struct {
	name     string // such as "target.rel"
	standIn  string // such as "PATH"
	isNumber bool
}

var standInPattern = regexp.MustCompile(`[A-Z]{2,}`)

// fieldsOf finds out what kind does with its values, by passing a different number for each.
func fieldsOf(t *testing.T, kind action.Kind) (fields []actionField) {
	t.Helper()
	markers := strings.Fields("9001 9002 9003 9004 9005")
	marked := kind(markers...)
	args := flatten(t, marked.Args)
	standIns := standInPattern.FindAllString(kind().Command, -1)
	for i, marker := range markers {
		if !strings.Contains(marked.Command, marker) {
			break
		}
		f := actionField{standIn: standIns[i]}
		for name, value := range args {
			if strings.Contains(value, marker) {
				f.name = name
				f.isNumber = f.isNumber || !strings.Contains(value, `"`)
			}
		}
		if f.name == "" {
			t.Errorf("`%s` has a value that the action's arguments lack: %v", marked.Command, args)
		}
		fields = append(fields, f)
	}
	return fields
}

// valuesFor returns a value for each field, with name in all those that someone can choose freely.
func valuesFor(fields []actionField, name string) (values []string) {
	for _, f := range fields {
		switch {
		case f.isNumber:
			values = append(values, "12")
		case f.standIn == "FOLDER":
			values = append(values, "docs")
		case f.name == "token":
			owner := protocol.Contact{Key: id.Node{1}, Addresses: []string{"192.0.2.1:1"}}
			values = append(values, protocol.Token{Members: []protocol.Contact{owner}}.String())
		case f.name == "path", f.name == "url":
			values = append(values, "/home/sam/"+name)
		default:
			values = append(values, name)
		}
	}
	return values
}

// requestOf decodes the arguments of a as the daemon would, if a browser sent them.
func requestOf(t *testing.T, a action.Action) any {
	t.Helper()
	operations := api.Operations()
	i := slices.IndexFunc(operations, func(op *api.Operation) bool { return op.Name == a.Op })
	if i < 0 {
		t.Fatalf("`%s`: there is no operation %q", a.Command, a.Op)
	}
	request := api.NewCall(operations[i]).Request
	args, err := json.Marshal(a.Args)
	if err != nil {
		t.Fatal(err)
	}
	decoder := json.NewDecoder(bytes.NewReader(args))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(request); err != nil {
		t.Errorf("`%s`: %s is no request for %s: %v", a.Command, args, a.Op, err)
	}
	return request
}

// flatten returns the JSON of each field of v, under a name such as "target.folder".
func flatten(t *testing.T, v any) map[string]string {
	t.Helper()
	text, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	var object map[string]json.RawMessage
	if err := json.Unmarshal(text, &object); err != nil {
		t.Fatal(err)
	}
	fields := map[string]string{}
	for name, value := range object {
		if value[0] != '{' {
			fields[name] = strings.ReplaceAll(string(value), `\ufffd`, "\ufffd") // Invalid UTF-8 has both forms.
			continue
		}
		for inner, value := range flatten(t, value) {
			fields[name+"."+inner] = value
		}
	}
	return fields
}

// withConsent adds the flags that stand for the answers which a user would give on a terminal.
func withConsent(root *cobra.Command, args []string) []string {
	cmd, rest, err := root.Find(args)
	if err != nil {
		return args
	}
	var answers []string
	switch {
	case cmd.Flags().Lookup("yes") != nil:
		answers = []string{"--yes"}
	case cmd.CommandPath() == "lockstep recover" && len(rest) == 0:
		answers = []string{"--i-know-the-others-are-gone"}
	case cmd.CommandPath() == "lockstep device add" && !slices.Contains(rest, "--person"):
		answers = []string{"--read=docs"}
	}
	return slices.Concat(strings.Fields(cmd.CommandPath())[1:], answers, rest)
}

// callRecorder is a daemon that records the request for one operation, and fails it so that the command ends.
// It answers all others with empty results.
type callRecorder struct {
	op      string
	request any
}

func (r *callRecorder) Do(_ context.Context, c *api.Call) error {
	if c.Op.Name == r.op {
		if r.request == nil {
			r.request = c.Request
		}
		return errors.New("recorded")
	}
	if status, ok := c.Result.(*api.Status); ok {
		status.Cluster.Split = &reason.Reason{Nodes: []string{"nas"}} // for "recover --continue-with"
	}
	return nil
}
