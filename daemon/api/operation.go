package api

import (
	"context"
	"io"
	"reflect"
	"slices"
	"time"
)

// Form is the way in which an operation's messages travel.
type Form int

// Forms. Each has a type with typed Call and Handle methods.
const (
	FormUnary  Form = iota // see Unary
	FormStream             // see Stream and List
	FormUpload             // see Upload
	FormCat                // see Download
)

// Operation describes one thing that clients can ask of the daemon.
type Operation struct {
	// Name ends the URL path, both on the control socket (see wire.Path) and below /api/v1/ on the web.
	Name string
	// Summary describes the operation in one line, for the OpenAPI document.
	Summary string
	// Timeout is how long a Client waits for the result. Zero means no limit. A request can extend
	// it by implementing timeoutAdjuster.
	Timeout time.Duration

	// The next fields are a security boundary. Their zero values allow nothing.

	// Web is true if the web API offers the operation.
	Web bool
	// Route says how the request names its folder. If someone else shares that folder, the call goes to
	// the node of that share.
	Route Routing
	// Guest says what the node of a share does with the call.
	Guest GuestAccess
	// OwnerOnly completes the sentence "only the owner can ..." for GuestRefused. It is optional.
	OwnerOnly string
	// IsPreview, if set, recognizes the requests that change nothing, for GuestEdits.
	IsPreview func(request any) bool

	// Live marks a stream whose items are sent without buffering, and that ends normally when
	// the caller's context is done.
	Live bool
	// HoldAfter, if set, recognizes the last item of a stream. The handler stays in emit until the
	// client has processed that item, so it can keep resources for the client until then.
	HoldAfter func(item any) bool

	// The declaring function sets the remaining fields. Item is the type of a stream's items.
	Form                  Form
	Request, Item, Result reflect.Type
}

// Timeouts of operations.
const (
	quickTimeout = 30 * time.Second
	// waitGrace gives a wait that has timed out time to report why.
	waitGrace = 10 * time.Second
	// joinTimeout allows for asking every member that a token lists.
	joinTimeout = 3 * time.Minute
	// scanTimeout limits operations that may scan a whole folder.
	scanTimeout = 10 * time.Minute
	// storeTimeout limits operations that may copy or rewrite a whole folder.
	storeTimeout = 24 * time.Hour
)

// timeoutAdjuster is a request whose content affects how long it may take.
type timeoutAdjuster interface {
	timeout(declared time.Duration) time.Duration
}

var operations []*Operation

// Operations returns all declared operations. The caller must not modify them.
func Operations() []*Operation { return slices.Clone(operations) }

func declare[Req, Item, Res any](form Form, op Operation) *Operation {
	op.Form = form
	op.Request = reflect.TypeFor[Req]()
	op.Item = reflect.TypeFor[Item]()
	op.Result = reflect.TypeFor[Res]()
	operations = append(operations, &op)
	return &op
}

// Call is one use of an operation, as transports see it. Its requests, items and results are
// pointers to values of the operation's types. Other code uses the operations' typed methods.
type Call struct {
	Op      *Operation
	Request any
	Result  any

	Emit  func(item any) error     // receives the items of a stream
	Start func(info any) io.Writer // receives the description of a download
	Body  io.Reader                // supplies the data of an upload
}

// NewCall returns a call of op with a zero request and result.
func NewCall(op *Operation) *Call {
	return &Call{Op: op, Request: reflect.New(op.Request).Interface(), Result: reflect.New(op.Result).Interface()}
}

// Service performs operations. A Client sends them to a daemon, and Handlers performs them in this
// process.
type Service interface {
	// Do performs c and stores the outcome in c.Result. It may be called concurrently, and must return
	// when ctx is done. An error that is not an *Error has the class CodeFailed. If c.Emit fails,
	// Do stops and returns that error.
	Do(ctx context.Context, c *Call) error
}

// Handlers maps operations to the functions that perform them. Fill it with the operations'
// Handle methods before it is used.
type Handlers map[*Operation]func(context.Context, *Call) error

// Do implements Service.
func (h Handlers) Do(ctx context.Context, c *Call) error {
	handle := h[c.Op]
	if handle == nil {
		return Errorf(CodeFailed, "the operation %q is not available", c.Op.Name)
	}
	return handle(ctx, c)
}

// none stands in for an item or result that an operation does not have.
type none = struct{}

// Unary is an operation with one request and one result.
type Unary[Req, Res any] struct{ *Operation }

func unary[Req, Res any](op Operation) Unary[Req, Res] {
	return Unary[Req, Res]{declare[Req, none, Res](FormUnary, op)}
}

// Call performs the operation.
func (op Unary[Req, Res]) Call(ctx context.Context, s Service, req Req) (Res, error) {
	var res Res
	err := s.Do(ctx, &Call{Op: op.Operation, Request: &req, Result: &res})
	return res, err
}

// Handle makes f the operation's handler in h.
func (op Unary[Req, Res]) Handle(h Handlers, f func(context.Context, Req) (Res, error)) {
	h[op.Operation] = func(ctx context.Context, c *Call) error {
		res, err := f(ctx, *c.Request.(*Req))
		*c.Result.(*Res) = res
		return err
	}
}

// Stream is an operation that emits items and ends with a result.
type Stream[Req, Item, Res any] struct{ *Operation }

func stream[Req, Item, Res any](op Operation) Stream[Req, Item, Res] {
	return Stream[Req, Item, Res]{declare[Req, Item, Res](FormStream, op)}
}

// Call performs the operation and passes each item to emit.
func (op Stream[Req, Item, Res]) Call(ctx context.Context, s Service, req Req, emit func(Item) error) (Res, error) {
	var res Res
	emitAny := func(item any) error { return emit(*item.(*Item)) }
	err := s.Do(ctx, &Call{Op: op.Operation, Request: &req, Result: &res, Emit: emitAny})
	return res, err
}

// Handle makes f the operation's handler in h.
func (op Stream[Req, Item, Res]) Handle(h Handlers, f func(context.Context, Req, func(Item) error) (Res, error)) {
	h[op.Operation] = func(ctx context.Context, c *Call) error {
		res, err := f(ctx, *c.Request.(*Req), func(item Item) error { return c.Emit(&item) })
		*c.Result.(*Res) = res
		return err
	}
}

// List is a Stream without a result.
type List[Req, Item any] struct{ *Operation }

func list[Req, Item any](op Operation) List[Req, Item] {
	return List[Req, Item](stream[Req, Item, none](op))
}

// Call performs the operation and passes each item to emit.
func (op List[Req, Item]) Call(ctx context.Context, s Service, req Req, emit func(Item) error) error {
	_, err := Stream[Req, Item, none](op).Call(ctx, s, req, emit)
	return err
}

// Handle makes f the operation's handler in h.
func (op List[Req, Item]) Handle(h Handlers, f func(context.Context, Req, func(Item) error) error) {
	Stream[Req, Item, none](op).Handle(h, func(ctx context.Context, req Req, emit func(Item) error) (none, error) {
		return none{}, f(ctx, req, emit)
	})
}

// Upload is an operation whose request can be followed by raw data.
type Upload[Req uploadRequest, Res any] struct{ *Operation }

// uploadRequest is a request that says how many bytes follow it.
type uploadRequest interface {
	uploadSize() int64
}

func upload[Req uploadRequest, Res any](op Operation) Upload[Req, Res] {
	return Upload[Req, Res]{declare[Req, none, Res](FormUpload, op)}
}

// Call performs the operation. data may be nil if req announces none.
func (op Upload[Req, Res]) Call(ctx context.Context, s Service, req Req, data io.Reader) (Res, error) {
	var res Res
	err := s.Do(ctx, &Call{Op: op.Operation, Request: &req, Result: &res, Body: data})
	return res, err
}

// Handle makes f the operation's handler in h.
func (op Upload[Req, Res]) Handle(h Handlers, f func(context.Context, Req, io.Reader) (Res, error)) {
	h[op.Operation] = func(ctx context.Context, c *Call) error {
		res, err := f(ctx, *c.Request.(*Req), c.Body)
		*c.Result.(*Res) = res
		return err
	}
}

// Download is an operation that returns data whose size is known in advance.
type Download[Req any] struct{ *Operation }

func download[Req any](op Operation) Download[Req] {
	return Download[Req]{declare[Req, none, none](FormCat, op)}
}

// Call calls start once and writes exactly CatInfo.Size bytes to the returned writer. If it fails
// after that, the data is incomplete or invalid.
func (op Download[Req]) Call(ctx context.Context, s Service, req Req, start func(CatInfo) io.Writer) error {
	startAny := func(info any) io.Writer { return start(*info.(*CatInfo)) }
	return s.Do(ctx, &Call{Op: op.Operation, Request: &req, Start: startAny})
}

// Handle makes f the operation's handler in h.
func (op Download[Req]) Handle(h Handlers, f func(context.Context, Req, func(CatInfo) io.Writer) error) {
	h[op.Operation] = func(ctx context.Context, c *Call) error {
		return f(ctx, *c.Request.(*Req), func(info CatInfo) io.Writer { return c.Start(&info) })
	}
}
