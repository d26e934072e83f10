package ui

import (
	"archive/zip"
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"image"
	"image/jpeg"
	"image/png"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/archive"
	"github.com/lockstep-sync/lockstep/internal/thumbnail"
)

// filesServer serves the HTTP API for a fixed set of files. Reading a file named "unreadable" fails
// after its last byte, and one named "link" is a symbolic link.
type filesServer struct {
	t     *testing.T
	url   string
	token string
}

func newFilesServer(t *testing.T, files map[string]string) filesServer {
	paths := slices.Sorted(maps.Keys(files))
	state := func(p string) api.PathState {
		if p == "link" {
			return api.PathState{Kind: "symlink", Target: files[p]}
		}
		return api.PathState{Kind: "file", Mode: "0644", Size: int64(len(files[p])), Revision: 1}
	}
	node := api.Handlers{}
	api.OpList.Handle(node, func(_ context.Context, r api.ListRequest) (api.ListPage, error) {
		page := api.ListPage{Folder: "docs", Path: string(r.Target.Rel), Revision: 1}
		start, _ := strconv.Atoi(r.Cursor)
		end := min(start+2, len(paths))
		for _, p := range paths[start:end] {
			page.List = append(page.List, api.ListEntry{Path: p, PathState: state(p)})
		}
		if end < len(paths) {
			page.Next = strconv.Itoa(end)
		}
		return page, nil
	})
	api.OpTree.Handle(node, func(_ context.Context, r api.TreeRequest, emit func(api.TreeItem) error) error {
		err := emit(api.TreeItem{Info: &api.TreeInfo{Revision: 1}})
		for _, p := range paths {
			within := r.Target.Rel == "" || strings.HasPrefix(p+"/", string(r.Target.Rel)+"/")
			if err == nil && within {
				err = emit(api.TreeItem{Path: p, State: new(state(p))})
			}
		}
		return err
	})
	api.OpCat.Handle(node, func(_ context.Context, r api.CatRequest, start func(api.CatInfo) io.Writer) error {
		p := string(r.Target.Rel)
		_, err := io.WriteString(start(api.CatInfo{Path: p, Content: p, Size: state(p).Size}), files[p])
		if p == "unreadable" {
			return errors.New("a chunk is damaged")
		}
		return err
	})
	// Only the PNG files are on the drive.
	api.OpDriveStat.Handle(node, func(_ context.Context, r api.DriveStatRequest) (api.DriveEntry, error) {
		if !strings.HasSuffix(string(r.Path), ".png") {
			return api.DriveEntry{}, errors.New("not on the drive")
		}
		return api.DriveEntry{Kind: api.DriveFile, Name: r.Path}, nil
	})
	api.OpDrivePhoto.Handle(node, func(ctx context.Context, r api.DrivePhotoRequest) (photo api.DrivePhoto, err error) {
		if photo.Thumbnail, err = thumbnail.Make(ctx, []byte(files[string(r.File.Name)]), thumbnail.Small); err != nil {
			photo.Refusal = err.Error()
		}
		return photo, nil
	})
	auth := &authenticator{file: filepath.Join(t.TempDir(), "token")}
	token, _, err := auth.issue(false, codeLifetime)
	must(t, err)
	mux := http.NewServeMux()
	registerAPI(mux, handlers{node: node, auth: auth})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	return filesServer{t, server.URL, token}
}

func (s filesServer) post(operation, body string, result any) (status int) {
	s.t.Helper()
	r, err := http.NewRequest("POST", s.url+apiPrefix+operation, strings.NewReader(body))
	must(s.t, err)
	r.Header.Set("Authorization", "Bearer "+s.token)
	response, err := http.DefaultClient.Do(r)
	must(s.t, err)
	defer response.Body.Close()
	must(s.t, json.NewDecoder(response.Body).Decode(result))
	return response.StatusCode
}

// get returns as much of a download as arrives.
func (s filesServer) get(url string) ([]byte, error) {
	response, err := http.Get(s.url + "/" + url)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, errors.New(response.Status)
	}
	return io.ReadAll(response.Body)
}

func (s filesServer) zipLink(request string) string {
	s.t.Helper()
	var link linkResponse
	if status := s.post("zip-link", request, &link); status != http.StatusOK {
		s.t.Fatalf("zip-link: status %d", status)
	}
	return link.URL
}

func (s filesServer) unzip(request string) map[string]string {
	s.t.Helper()
	data, err := s.get(s.zipLink(request))
	must(s.t, err)
	zipped, err := zip.NewReader(bytes.NewReader(data), int64(len(data)))
	must(s.t, err)
	files := map[string]string{}
	for _, f := range zipped.File {
		r, err := f.Open()
		must(s.t, err)
		content, err := io.ReadAll(r)
		must(s.t, err)
		files[f.Name] += string(content)
	}
	return files
}

func TestZipHasSafeDistinctNames(t *testing.T) {
	s := newFilesServer(t, map[string]string{
		`..\..\evil`: "1", "C:/x": "2", "A.txt": "3", "a.txt": "4", "nul.txt": "5", ".. /y": "6", "link": "/etc",
	})
	want := map[string]string{
		".._.._evil": "1", "C_/x": "2", "A.txt": "3", "a (2).txt": "4", "_nul.txt": "5", ".._/y": "6",
		archive.OmissionsName: `"link" is a symbolic link to "/etc"` + "\n",
	}
	if got := s.unzip(`{}`); !maps.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestZipOfSelection(t *testing.T) {
	s := newFilesServer(t, map[string]string{"d/a": "1", "d/b": "2", "d/sub/c": "3", "other": "4"})
	got := s.unzip(`{"target": {"rel": "d"}, "paths": ["d/a", "d/sub", "d/sub/c"]}`)
	if want := map[string]string{"a": "1", "sub/c": "3"}; !maps.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if status := s.post("zip-link", `{"target": {"rel": "d"}, "paths": ["other"]}`, new(any)); status != 422 {
		t.Errorf("a path outside the directory got status %d", status)
	}
	if _, err := s.get(strings.Replace(s.zipLink(`{}`), "zip/", "zip/A", 1)); err == nil {
		t.Error("a forged link was accepted")
	}
}

func TestFailedZipDoesNotLookComplete(t *testing.T) {
	for _, size := range []int{1, 1 << 20} { // The read fails before or after the response has started.
		noise := make([]byte, size)
		_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
		s := newFilesServer(t, map[string]string{"first": string(noise), "unreadable": "text"})
		data, err := s.get(s.zipLink(`{}`))
		if err == nil {
			t.Errorf("size %d: the download succeeded", size)
		}
		if _, err := zip.NewReader(bytes.NewReader(data), int64(len(data))); err == nil {
			t.Errorf("size %d: the partial archive can be opened", size)
		}
	}
}

func TestBrowseSortsAcrossPages(t *testing.T) {
	s := newFilesServer(t, map[string]string{"a10.jpg": "1", "a9.jpg": "4444", "B.txt": "22", "a1.txt": "333", "c.png": "55555"})
	for options, want := range map[string]string{
		`"sort": "name"`:                     "a1.txt -1 a9.jpg 0 a10.jpg 1 B.txt -1 c.png 2 ",
		`"sort": "size", "descending": true`: "c.png 0 a9.jpg 1 a1.txt -1 B.txt -1 a10.jpg 2 ",
	} {
		got := ""
		page := browseResponse{More: true}
		for offset := 0; page.More; offset += 2 {
			page = browseResponse{}
			s.post("browse", fmt.Sprintf(`{%s, "offset": %d, "limit": 2}`, options, offset), &page)
			for i, e := range page.Items {
				got += fmt.Sprintf("%s %d ", e.Path, page.Images[i])
			}
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", options, got, want)
		}
	}
}

func TestThumbnailEndpoint(t *testing.T) {
	var photo bytes.Buffer
	must(t, png.Encode(&photo, image.NewGray(image.Rect(0, 0, 640, 480))))
	bomb := bytes.Clone(photo.Bytes())
	binary.BigEndian.PutUint32(bomb[16:], 25_000)
	binary.BigEndian.PutUint32(bomb[20:], 25_000)
	binary.BigEndian.PutUint32(bomb[29:], crc32.ChecksumIEEE(bomb[12:29]))
	s := newFilesServer(t, map[string]string{"photo.png": photo.String(), "bomb.png": string(bomb), "page.png": "<script>"})

	for name, want := range map[string]string{"bomb.png": "too large", "page.png": "unknown format"} {
		var failure api.Error
		status := s.post("thumbnail", `{"target": {"rel": "`+name+`"}}`, &failure)
		if status != 422 || !strings.Contains(failure.Message, want) {
			t.Errorf("%s: status %d, message %q", name, status, failure.Message)
		}
	}
	var result thumbnailResponse
	s.post("thumbnail", `{"target": {"rel": "photo.png"}}`, &result)
	config, err := jpeg.DecodeConfig(bytes.NewReader(result.JPEG))
	if err != nil || config.Width != 400 || config.Height != 300 {
		t.Errorf("got %+v, error %v", config, err)
	}
	s.token = "wrong"
	if status := s.post("thumbnail", `{"target": {"rel": "photo.png"}}`, new(any)); status != 401 {
		t.Errorf("without the token: status %d", status)
	}
}
