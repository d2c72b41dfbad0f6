package server

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// docs/reference/api.md has a section for each operation, names each error code, and shows only
// bodies that the contract allows.
func TestDocumentationKeepsUpWithTheContract(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/api.md")
	if err != nil {
		t.Fatal(err)
	}

	c, text := mustContract(t), string(page)
	for name, o := range c.operations {
		_, section, ok := strings.Cut(text, "\n### `"+name+"`\n")
		if !ok {
			t.Errorf("docs/reference/api.md has no section %s", name)
		}

		section, _, _ = strings.Cut(section, "\n##")
		for _, block := range regexp.MustCompile("(?s)```json\n(.*?)```").FindAllStringSubmatch(section, -1) {
			if !o.shows(block[1]) {
				t.Errorf("neither body nor answer of %s: %s", name, block[1])
			}
		}
	}

	for code := range codesInSource(t) {
		if !strings.Contains(text, "\n| `"+code+"` | ") {
			t.Errorf("docs/reference/api.md does not list the code %s", code)
		}
	}
}

// shows reports whether text is a body or an answer of the operation.
func (o *operation) shows(text string) bool {
	v, err := jsonschema.UnmarshalJSON(strings.NewReader(text))
	if err != nil {
		return false
	}
	if o.body != nil && o.body.Validate(v) == nil {
		return true
	}

	for _, r := range o.responses {
		if schema := r.content["application/json"]; schema != nil && schema.Validate(v) == nil {
			return true
		}
	}
	return false
}
