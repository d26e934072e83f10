package output

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"strings"
)

// PrintJSON prints one document on one line.
func PrintJSON(w io.Writer, v any) error {
	var doc bytes.Buffer
	enc := json.NewEncoder(&doc)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(v); err != nil {
		return err
	}
	_, err := io.WriteString(w, upperControls.Replace(doc.String()))
	return err
}

// upperControls escapes the control characters that JSON allows as they are, and that terminals obey.
var upperControls = func() *strings.Replacer {
	var pairs []string
	for r := '\u007f'; r <= '\u009f'; r++ {
		pairs = append(pairs, string(r), fmt.Sprintf(`\u%04x`, r))
	}
	return strings.NewReplacer(pairs...)
}()

// JSONObject is a JSON object whose members keep their order.
type JSONObject []JSONMember

// JSONMember is a key of a JSONObject, and its value.
type JSONMember struct {
	Key   string
	Value any
}

// MarshalJSON implements json.Marshaler. Its caller removes the newlines that PrintJSON adds.
func (o JSONObject) MarshalJSON() ([]byte, error) {
	out := bytes.NewBufferString("{")
	for i, member := range o {
		if i > 0 {
			out.WriteByte(',')
		}
		if err := PrintJSON(out, member.Key); err != nil {
			return nil, err
		}
		out.WriteByte(':')
		if err := PrintJSON(out, member.Value); err != nil {
			return nil, err
		}
	}
	out.WriteByte('}')
	return out.Bytes(), nil
}

// JSONArray streams a JSON array with one element per line.
type JSONArray struct {
	w io.Writer
	n int
}

// NewJSONArray returns an array that is printed to w. The caller must call Close.
func NewJSONArray(w io.Writer) *JSONArray { return &JSONArray{w: w} }

// Len returns the number of elements added so far.
func (j *JSONArray) Len() int { return j.n }

// Add prints one element.
func (j *JSONArray) Add(v any) error {
	sep := ",\n"
	if j.n == 0 {
		sep = "[\n"
	}
	j.n++
	var sb strings.Builder
	if err := PrintJSON(&sb, v); err != nil {
		return err
	}
	_, err := io.WriteString(j.w, sep+strings.TrimSuffix(sb.String(), "\n"))
	return err
}

// Close ends the array. It does not close the writer.
func (j *JSONArray) Close() error {
	end := "\n]\n"
	if j.n == 0 {
		end = "[]\n"
	}
	_, err := io.WriteString(j.w, end)
	return err
}

// PrintJSONArray prints a short list as JSONArray does.
func PrintJSONArray[T any](w io.Writer, list []T) error {
	j := NewJSONArray(w)
	for _, v := range list {
		if err := j.Add(v); err != nil {
			return err
		}
	}
	return j.Close()
}
