package webui

import (
	"context"
	"net/http"
	"reflect"
	"strings"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

const (
	apiPrefix = "/api/v1/"
	loginHint = "run `lockstep ui` to sign in"
)

// registerAPI adds the operations to mux and returns their description.
func registerAPI(mux *http.ServeMux, node api.Service, auth *authenticator) *huma.OpenAPI {
	web := newAPI(mux, auth)
	h := handlers{node, auth}

	post(web, "login", "Exchange a one-time code for the token", h.login, withoutToken)
	post(web, "status", "Get the state of the node; with after, wait for it to change", h.status)
	post(web, "doctor", "Check this machine and its connections", node.Doctor)

	post(web, "folders", "List the cluster's folders", h.folders)
	post(web, "folder/add", "Start syncing a directory, creating it if its parent exists", h.folderAdd)
	post(web, "folder/rm", "Stop syncing a folder", node.FolderRemove)
	post(web, "folders/removed", "List the removed folders that can be restored", h.removedFolders)
	post(web, "folder/restore", "Undo the removal of a folder from the cluster", node.FolderRestore)
	post(web, "folder/destroy", "Erase the history of a removed folder", node.FolderDestroy)
	post(web, "folder/set", "Read or change a folder's settings", node.FolderSet)
	post(web, "folder/pause", "Pause or resume a folder on this node", node.FolderPause)
	post(web, "folder/move", "Record that a folder's directory has moved", h.folderMove)
	post(web, "folder/allow", "Approve a held mass deletion", h.folderAllow)
	post(web, "folder/revert", "Undo held deletions and local-only changes", node.FolderRevert)
	post(web, "ignore/get", "Read the ignore file in a folder's root", node.IgnoreRules)
	post(web, "ignore/set", "Replace a folder's ignore file, unless it has changed since it was read", node.SetIgnoreRules)
	post(web, "directories", "List the subdirectories of a directory on this machine", directories)

	post(web, "invite", "Create a single-use token for joining the cluster", node.Invite)
	post(web, "node/rm", "Remove a node from the cluster", node.NodeRemove)
	post(web, "node/set", "Change a node's settings", node.NodeSet)

	post(web, "list", "List a directory's existing or deleted entries at a revision", node.List)
	post(web, "log", "List a folder's commits or a path's versions, newest first", h.log)
	post(web, "activity", "Count a folder's revisions by time", node.Activity)
	post(web, "show", "Get a commit and its changes", h.show)
	post(web, "tags", "List tags", h.tags)
	post(web, "compare", "Compare two versions line by line", h.compare)
	post(web, "link", "Create a download link for one version, valid for ten minutes", h.link)
	post(web, "rollback", "Restore an earlier state as a new revision, or preview that", withChanges(node.Rollback))
	post(web, "undelete", "Recover deleted paths, or preview that", withChanges(node.Undelete))
	post(web, "purge", "Erase a path's content from all history, or preview that", node.Purge)
	post(web, "purges", "List past purges", h.purges)

	post(web, "conflicts", "List conflicts", h.conflicts)
	post(web, "conflicts/show", "Get a conflict and its versions", node.ConflictShow)
	post(web, "conflicts/resolve", "Resolve a conflict; keep is current, other or both", h.resolve)

	content := operation(http.MethodGet, "content", "Download the version that a link refers to", withoutToken)
	content.Path += "/{ticket}"
	content.Responses = map[string]*huma.Response{"200": {Content: map[string]*huma.MediaType{binaryType: {}, "image/*": {}}}}
	huma.Register(web, content, h.content)
	huma.Register(web, operation(http.MethodGet, "openapi.json", "Get this description"),
		func(context.Context, *struct{}) (*message[any], error) { return &message[any]{web.OpenAPI()}, nil })

	allowNullObjects(web.OpenAPI().Components.Schemas)
	return web.OpenAPI()
}

// newAPI returns an API whose operations require the token unless they use withoutToken.
func newAPI(mux *http.ServeMux, auth *authenticator) huma.API {
	config := huma.Config{Formats: huma.DefaultFormats, OpenAPI: &huma.OpenAPI{
		Info: &huma.Info{Title: "Lockstep", Version: "1",
			Description: "The HTTP API of a Lockstep node. Sizes are in bytes. Fields that end in _s are seconds, and those " +
				"that end in _ns are nanoseconds. A list has at most 1,000 items, and more is true if it was cut short."},
		Security: []map[string][]string{{"token": {}}},
		Components: &huma.Components{SecuritySchemes: map[string]*huma.SecurityScheme{
			"token": {Type: "http", Scheme: "bearer", Description: "The token from `lockstep ui --json`."},
		}},
	}}
	config.FieldsOptionalByDefault = true
	web := humago.New(mux, config)
	schemas := web.OpenAPI().Components.Schemas
	schemas.RegisterTypeAlias(reflect.TypeFor[apiError](), reflect.TypeFor[api.Error]())
	schemas.RegisterTypeAlias(reflect.TypeFor[api.RawPath](), reflect.TypeFor[rawPathSchema]())
	web.UseMiddleware(func(ctx huma.Context, next func(huma.Context)) {
		if ctx.Operation().Metadata["public"] == nil && !auth.allows(ctx.Header("Authorization")) {
			_, w := humago.Unwrap(ctx)
			w.Header().Set("WWW-Authenticate", "Bearer")
			newError(http.StatusUnauthorized, "the token is missing or not valid", loginHint).write(w)
			return
		}
		next(ctx)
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
			if p := schema.Properties[key]; p != nil && (f.Type.Kind() == reflect.Map || f.Type.Kind() == reflect.Pointer && p.Ref != "") {
				schema.Properties[key] = &huma.Schema{AnyOf: []*huma.Schema{p, {Type: "null"}}}
			}
		}
	}
}
