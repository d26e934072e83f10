package ui

import (
	"context"
	"encoding/json"
	"net/http"
	"reflect"
	"strings"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
)

const (
	apiPrefix = "/api/v1/"
)

// registerAPI adds the files API and administration to mux, and returns their description.
func registerAPI(mux *http.ServeMux, h handlers) *huma.OpenAPI {
	entry := adminDoor{h.auth, h.node}
	web := newAPI(mux, entry, huma.DefaultJSONFormat)
	files := newFilesAPI(entry)
	files.register(web)
	registerSite(web, siteResponse{OnNetwork: h.onNetwork, Files: h.files}, h)

	// These operations exist only on the web.
	post(web, "directories", "List the subdirectories of a directory on this machine", h.directories)
	post(web, "directory", "Find out whether a directory on this machine is missing", h.directory)
	post(web, "volume", "Find out whether a directory would vanish with the container", h.volume)
	post(web, "sign-out-others", "Replace the token, which signs out every browser that does not get the new one", h.signOutOthers)
	post(web, "retention-preview", "Check a retention policy, and count the revisions that it would delete", h.previewRetention)
	post(web, "restore", "Write a path at a revision to a directory on this machine, or preview that", h.restore)

	adapters := h.adapters()
	registered := files.adapters()
	for _, op := range api.Operations() {
		switch register := adapters[op]; {
		case !op.Web, registered[op] != nil:
		case register != nil:
			register(web, op)
		default:
			forward(web, op)
		}
	}

	huma.Register(web, uploadOperation(), files.upload)
	huma.Register(web, operation(http.MethodGet, "openapi.json", "Get this description"),
		func(context.Context, *struct{}) (*message[any], error) { return &message[any]{web.OpenAPI()}, nil })

	allowNullObjects(web.OpenAPI().Components.Schemas)
	markOmittedFields(web.OpenAPI().Components.Schemas)
	return web.OpenAPI()
}

// adapter registers an operation whose web form differs from its declaration.
type adapter func(huma.API, *api.Operation)

func adapt[In, Out any](do func(context.Context, In) (Out, error)) adapter {
	return func(web huma.API, op *api.Operation) { post(web, op.Name, op.Summary, do) }
}

// forward registers an operation that passes its request to the caller's node and returns the result unchanged.
func forward(web huma.API, op *api.Operation) {
	if op.Form != api.FormUnary || op.Result.Kind() != reflect.Struct {
		panic("ui: the operation " + op.Name + " needs an adapter that limits its response")
	}
	content := func(t reflect.Type) map[string]*huma.MediaType {
		return map[string]*huma.MediaType{"application/json": {Schema: web.OpenAPI().Components.Schemas.Schema(t, true, "")}}
	}
	withSchemas := func(o *huma.Operation) {
		o.RequestBody = &huma.RequestBody{Content: content(op.Request)}
		o.Responses = map[string]*huma.Response{"200": {Content: content(op.Result)}}
	}
	post(web, op.Name, op.Summary, func(ctx context.Context, request json.RawMessage) (any, error) {
		call := api.NewCall(op)
		if err := json.Unmarshal(request, call.Request); err != nil {
			return nil, huma.Error422UnprocessableEntity("validation failed", err)
		}
		err := callerOf(ctx).Node.Do(ctx, call)
		return call.Result, err
	}, withSchemas)
}

// newAPI returns an API whose operations require the token unless they use withoutToken.
func newAPI(mux *http.ServeMux, entry door, format huma.Format) huma.API {
	formats := map[string]huma.Format{"application/json": format, "json": format}
	config := huma.Config{Formats: formats, OpenAPI: &huma.OpenAPI{
		Info: &huma.Info{Title: "Lockstep", Version: "1",
			Description: "The HTTP API of a Lockstep node. Sizes are in bytes. Fields that end in _s are seconds, and those " +
				"that end in _ns are nanoseconds. A list has at most 1,000 items, and more is true if it was cut short."},
		Security: []map[string][]string{{"token": {}}},
		Components: &huma.Components{SecuritySchemes: map[string]*huma.SecurityScheme{
			"token": {Type: "http", Scheme: "bearer", Description: "The token from `" + action.Shell("lockstep ui --json").Command + "`."},
		}},
	}}
	config.FieldsOptionalByDefault = true
	web := humago.New(mux, config)
	schemas := web.OpenAPI().Components.Schemas
	schemas.RegisterTypeAlias(reflect.TypeFor[apiError](), reflect.TypeFor[api.Error]())
	schemas.RegisterTypeAlias(reflect.TypeFor[api.RawPath](), reflect.TypeFor[rawPathSchema]())
	web.UseMiddleware(func(ctx huma.Context, next func(huma.Context)) {
		if ctx.Operation().Metadata["public"] != nil {
			next(ctx)
			return
		}
		r, w := humago.Unwrap(ctx)
		entry.admit(w, r, func(w http.ResponseWriter, r *http.Request) { next(humago.NewContext(ctx.Operation(), r, w)) })
	})
	return web
}

// withoutToken marks an operation that checks a credential of its own.
func withoutToken(op *huma.Operation) {
	op.Security = []map[string][]string{{}}
	op.Metadata = map[string]any{"public": true}
	op.MaxBodyBytes = 1 << 10
}

func operation(method, name, summary string, options ...func(*huma.Operation)) huma.Operation {
	op := huma.Operation{Method: method, Path: apiPrefix + name, OperationID: strings.ReplaceAll(name, "/", "-"), Summary: summary}
	for _, apply := range options {
		apply(&op)
	}
	return op
}

// message is a request or response with a JSON body.
type message[T any] struct {
	Body T
}

func post[In, Out any](web huma.API, name, summary string, do func(context.Context, In) (Out, error), options ...func(*huma.Operation)) {
	huma.Register(web, operation(http.MethodPost, name, summary, options...), func(ctx context.Context, in *message[In]) (*message[Out], error) {
		out, err := do(ctx, in.Body)
		if err != nil {
			return nil, toAPIError(err)
		}
		return &message[Out]{out}, nil
	})
}

// rawPathSchema describes the JSON form of api.RawPath.
type rawPathSchema struct{}

func (rawPathSchema) Schema(huma.Registry) *huma.Schema {
	return &huma.Schema{OneOf: []*huma.Schema{{Type: huma.TypeString}, {
		Type: huma.TypeObject, Description: "A path that is not valid UTF-8.", Required: []string{"b64"},
		Properties: map[string]*huma.Schema{"b64": {Type: huma.TypeString, ContentEncoding: "base64"}},
	}}}
}

// allowNullObjects records that pointers to structs, and maps, are null when they are nil. Huma
// does that only for scalars and slices.
func allowNullObjects(schemas huma.Registry) {
	for name, schema := range schemas.Map() {
		for _, f := range reflect.VisibleFields(schemas.TypeFromRef("#/components/schemas/" + name)) {
			key := f.Tag.Get("json") // matches no property if it includes omitempty
			p := schema.Properties[key]
			if p == nil {
				continue
			}
			pointsToStruct := f.Type.Kind() == reflect.Pointer && p.Ref != ""
			if pointsToStruct || f.Type.Kind() == reflect.Map {
				schema.Properties[key] = &huma.Schema{AnyOf: []*huma.Schema{p, {Type: "null"}}}
			}
		}
	}
}

// markOmittedFields marks the fields that a response can lack. The keyword "required" cannot say
// that, because requests share schemas with responses, and may leave out almost any field.
func markOmittedFields(schemas huma.Registry) {
	for name, schema := range schemas.Map() {
		for _, f := range reflect.VisibleFields(schemas.TypeFromRef("#/components/schemas/" + name)) {
			key, options, _ := strings.Cut(f.Tag.Get("json"), ",")
			if p := schema.Properties[key]; p != nil && strings.Contains(options, "omit") {
				p.Extensions = map[string]any{"x-omitempty": true}
			}
		}
	}
}
