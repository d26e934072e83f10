package reason

import (
	"cmp"
	"maps"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/action"
)

// Message is what users are told about one kind of reason. Its texts are templates. Package render replaces a
// placeholder such as {folder} with the parameter of that name, and a suffix selects another format, as in {time:date}.
// No text names a command or a flag, because browsers show them too. Those belong in Actions.
//
// Like Go errors, the texts start in lower case and have no final period.
type Message struct {
	// Text says what is the case. It is empty if the reason is used only with Errorf, which brings a text of its own.
	Text string
	// Singular replaces Text if the count, or else the number of nodes, is one. It may be empty.
	Singular string
	// Advice says what the user can do or expect next. It may be empty.
	Advice string
	// Actions follow the advice. Their values and texts can have placeholders too, and On("{nodes}") stands for all nodes.
	Actions []action.Action
	// Severity is that of a problem with this code. See Reason.Severity.
	Severity Severity
	// Topic is set for the few problems that notifications must tell apart.
	Topic Topic
	// OnWindows and OnMacOS, unless empty, replace Advice on those systems. Advice is put into words on the machine
	// that has the problem, and must name only commands and settings that exist there.
	OnWindows, OnMacOS string
	// Class selects the exit status of a request that fails for this reason. The default is ClassFailed.
	Class Class
	// Retry makes the advice for an Error end with trying again once enough machines are online.
	Retry bool
	// SetLater has the JSON names of the fields that the texts use although they are no parameters, because the
	// code that publishes the reason fills them in. It need not list the folder, which InFolder can add to any reason.
	SetLater []string
}

// Class selects the exit status of a failure. Clients see it as an api.Code, which describes each class.
type Class string

// The classes. Their values are part of the API.
const (
	ClassFailed     Class = "failed"
	ClassUsage      Class = "usage"
	ClassNotRunning Class = "not_running"
	ClassTimeout    Class = "timeout"
	ClassNoQuorum   Class = "no_quorum"
	ClassProblems   Class = "problems"
)

// definition is what define records about a code.
type definition struct {
	// message has placeholders that name the fields of a Reason, and not the parameters. A reason that was read
	// from a file or from a peer has only its fields.
	message Message
	params  []placeholder
}

// definitions is filled while the package is initialized, and is only read afterwards.
var definitions = map[Code]definition{}

// Codes returns all codes that this program knows, in sorted order.
func Codes() []Code { return slices.Sorted(maps.Keys(definitions)) }

// Message returns the wording of c on this system, with placeholders that are the JSON names of the fields of Reason.
// The result is false for a code that this program does not know, such as one from a newer peer.
func (c Code) Message() (Message, bool) { return c.MessageOn(runtime.GOOS) }

// MessageOn is like Message, for the system that has the given runtime.GOOS.
func (c Code) MessageOn(system string) (Message, bool) {
	d, known := definitions[c]
	m := d.message
	switch system {
	case "windows":
		m.Advice = cmp.Or(m.OnWindows, m.Advice)
	case "darwin":
		m.Advice = cmp.Or(m.OnMacOS, m.Advice)
	}
	return m, known
}

// WordedFields returns the JSON names of the fields of Reason that the wording of c is declared to use.
func (c Code) WordedFields() []string {
	d := definitions[c]
	fields := slices.Clone(d.message.SetLater)
	for _, p := range d.params {
		if !p.unworded {
			fields = append(fields, p.field)
		}
	}
	return fields
}

// Class returns the class of an error that has this code.
func (c Code) Class() Class {
	if class := definitions[c].message.Class; class != "" {
		return class
	}
	return ClassFailed
}

// placeholder connects a parameter's name in a Message with the JSON name of the field that holds its value.
type placeholder struct {
	name, field string
	unworded    bool
}

// param is a parameter of a reason, whose values have the type T.
type param[T any] struct {
	placeholder
	set func(*Reason, T)
}

func field[T any](name string, set func(*Reason, T)) param[T] {
	return param[T]{placeholder{name: name, field: name}, set}
}

// The parameters that a reason can have, besides those of text and list. See Reason for their units.
var (
	folder     = field("folder", func(r *Reason, v string) { r.Folder = v })
	path       = field("path", func(r *Reason, v string) { r.Path = v })
	nodes      = field("nodes", func(r *Reason, v []string) { r.Nodes = v })
	device     = field("device", func(r *Reason, v string) { r.Device = v })
	count      = field("count", func(r *Reason, v int) { r.Count = v })
	total      = field("total", func(r *Reason, v int) { r.Total = v })
	revision   = field("revision", func(r *Reason, v uint64) { r.Revision = v })
	bytes      = field("bytes", func(r *Reason, v int64) { r.Bytes = v })
	totalBytes = field("total_bytes", func(r *Reason, v int64) { r.TotalBytes = v })
	seconds    = field("seconds", func(r *Reason, v int64) { r.Seconds = v })
	at         = field("time", func(r *Reason, v time.Time) { r.Time = v })
	cause      = field("cause", func(r *Reason, v *Reason) { r.Cause = v })

	// node is the name of one machine.
	node = param[string]{placeholder{name: "node", field: "nodes"}, func(r *Reason, v string) { r.Nodes = []string{v} }}
	// failure is an error, whose text is shown as {error}. It uses the same field as text and list.
	failure = param[error]{placeholder{name: "error", field: "detail"}, func(r *Reason, err error) {
		if err != nil {
			r.Detail = err.Error()
		}
	}}
)

// text is a parameter for anything else, such as a URL or the name of a tag. A reason can have only one.
func text(name string) param[string] {
	return param[string]{placeholder{name: name, field: "detail"}, func(r *Reason, v string) { r.Detail = v }}
}

// list is like text for several values, which are shown with commas between them.
func list(name string) param[[]string] {
	set := func(r *Reason, v []string) { r.Detail = strings.Join(v, ", ") }
	return param[[]string]{placeholder{name: name, field: "detail"}, set}
}

// unworded marks a parameter that is only for programs, such as the web interface, and that the wording leaves out.
func unworded[T any](p param[T]) param[T] {
	p.unworded = true
	return p
}

// register records the message of a code. It panics if the code is taken.
func register(code Code, m Message, params ...placeholder) {
	if _, taken := definitions[code]; taken {
		panic("reason: the code " + code + " is defined twice")
	}
	var pairs []string
	for _, p := range params {
		pairs = append(pairs, "{"+p.name+"}", "{"+p.field+"}", "{"+p.name+":", "{"+p.field+":")
	}
	nameFields := strings.NewReplacer(pairs...).Replace
	for _, template := range []*string{&m.Text, &m.Singular, &m.Advice, &m.OnWindows, &m.OnMacOS} {
		*template = nameFields(*template)
	}
	for i, a := range m.Actions {
		m.Actions[i] = a.Fill(nameFields).Reword(nameFields)
	}
	definitions[code] = definition{m, params}
}

// do makes the Actions of a Message.
func do(actions ...action.Action) []action.Action { return actions }

// Kind is a kind of reason: either the function that makes such reasons, or its Code.
type Kind interface{ Code() Code }

// Code returns c, so that a Code is a Kind.
func (c Code) Code() Code { return c }

// Func0 makes a reason that has no data. Func1 to Func4 make one from that many values. Go has no type for a function
// with any number of parameters, so each has a type and a define function of its own.
type Func0 func() *Reason

// Code returns the code of the reasons that f makes.
func (f Func0) Code() Code { return f().Code }

func define(code Code, m Message) Func0 {
	register(code, m)
	return func() *Reason { return New(code) }
}

// Func1 is like Func0, for a reason with one parameter.
type Func1[A any] func(A) *Reason

// Code returns the code of the reasons that f makes.
func (f Func1[A]) Code() Code { return f(zero[A]()).Code }

func define1[A any](code Code, p1 param[A], m Message) Func1[A] {
	register(code, m, p1.placeholder)
	return func(a A) *Reason {
		r := New(code)
		p1.set(r, a)
		return r
	}
}

// worded defines a code for conditions that programs need not tell apart. The text is a parameter, and quotes no command.
func worded(code Code, severity Severity) Func1[string] {
	return define1(code, text("text"), Message{Text: "{text}", Severity: severity})
}

// Func2 is like Func0, for a reason with two parameters.
type Func2[A, B any] func(A, B) *Reason

// Code returns the code of the reasons that f makes.
func (f Func2[A, B]) Code() Code { return f(zero[A](), zero[B]()).Code }

func define2[A, B any](code Code, p1 param[A], p2 param[B], m Message) Func2[A, B] {
	register(code, m, p1.placeholder, p2.placeholder)
	return func(a A, b B) *Reason {
		r := New(code)
		p1.set(r, a)
		p2.set(r, b)
		return r
	}
}

// Func3 is like Func0, for a reason with three parameters.
type Func3[A, B, C any] func(A, B, C) *Reason

// Code returns the code of the reasons that f makes.
func (f Func3[A, B, C]) Code() Code { return f(zero[A](), zero[B](), zero[C]()).Code }

func define3[A, B, C any](code Code, p1 param[A], p2 param[B], p3 param[C], m Message) Func3[A, B, C] {
	register(code, m, p1.placeholder, p2.placeholder, p3.placeholder)
	return func(a A, b B, c C) *Reason {
		r := New(code)
		p1.set(r, a)
		p2.set(r, b)
		p3.set(r, c)
		return r
	}
}

// Func4 is like Func0, for a reason with four parameters.
type Func4[A, B, C, D any] func(A, B, C, D) *Reason

// Code returns the code of the reasons that f makes.
func (f Func4[A, B, C, D]) Code() Code { return f(zero[A](), zero[B](), zero[C](), zero[D]()).Code }

func define4[A, B, C, D any](code Code, p1 param[A], p2 param[B], p3 param[C], p4 param[D], m Message) Func4[A, B, C, D] {
	register(code, m, p1.placeholder, p2.placeholder, p3.placeholder, p4.placeholder)
	return func(a A, b B, c C, d D) *Reason {
		r := New(code)
		p1.set(r, a)
		p2.set(r, b)
		p3.set(r, c)
		p4.set(r, d)
		return r
	}
}

func zero[T any]() (value T) { return value }
