package dashboard

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
)

// Encode returns the document as it is stored in the repository. The JSON is indented, and the
// characters <, > and &, which are common in PromQL, are not escaped.
func (d Document) Encode() ([]byte, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	e.SetIndent("", "  ")
	err := e.Encode(d)
	return b.Bytes(), err
}

// Read parses the document in file.
func Read(file string) (Document, error) {
	data, err := os.ReadFile(file)
	if err != nil {
		return Document{}, err
	}
	d, err := Parse(data)
	if err != nil {
		return Document{}, fmt.Errorf("%s: %w", file, err)
	}
	return d, nil
}

// Parse parses a document. It rejects fields that this package does not know.
func Parse(data []byte) (d Document, err error) {
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.DisallowUnknownFields()
	err = decoder.Decode(&d)
	return d, err
}

// Graphs returns all panels that have queries, from top to bottom, including those in collapsed rows.
func (d Document) Graphs() (out []Drawn) {
	for _, p := range d.all() {
		if p.Type != "row" {
			out = append(out, p)
		}
	}
	return out
}

func (d Document) all() (out []Drawn) {
	for _, p := range d.Panels {
		out = append(append(out, p), p.Panels...)
	}
	return out
}
