package gcpemulator

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite definition.json from the SDK's compute-api.json")

// discoveryDocument is the part of compute-api.json that a definition needs.
type discoveryDocument struct {
	Parameters discoveryParameters
	Resources  map[string]struct {
		Methods map[string]struct {
			Parameters        discoveryParameters
			Request, Response discoverySchema
		}
	}
	Schemas map[string]discoverySchema
}

type discoveryParameters map[string]struct{ Location string }

type discoverySchema struct {
	Ref                         string `json:"$ref"`
	Properties                  map[string]discoverySchema
	Items, AdditionalProperties *discoverySchema
}

func (p discoveryParameters) inQuery() (names []string) {
	for name, parameter := range p {
		if parameter.Location == "query" {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// extract adds s and the schemas below it to d, and returns the name of s. A schema that has no name
// of its own is called inline.
func (doc *discoveryDocument) extract(d *definition, s discoverySchema, inline string) string {
	fields := s.Properties
	switch {
	case s.Ref != "" && d.Schemas[s.Ref] != nil:
		return s.Ref
	case s.Ref != "":
		return doc.extract(d, doc.Schemas[s.Ref], s.Ref)
	case s.Items != nil:
		return doc.extract(d, *s.Items, inline)
	case s.AdditionalProperties != nil:
		fields = map[string]discoverySchema{anyKey: *s.AdditionalProperties}
	case fields == nil:
		return ""
	}

	d.Schemas[inline] = map[string]string{}
	for name, field := range fields {
		d.Schemas[inline][name] = doc.extract(d, field, inline+"."+name)
	}
	return inline
}

func readDiscoveryDocument(t *testing.T) *discoveryDocument {
	module, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "google.golang.org/api").Output()
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(filepath.Join(strings.TrimSpace(string(module)), "compute/v1/compute-api.json"))
	if err != nil {
		t.Fatal(err)
	}

	doc := &discoveryDocument{}
	if err := json.Unmarshal(text, doc); err != nil {
		t.Fatal(err)
	}
	return doc
}

func TestDefinitionMatchesTheSDK(t *testing.T) {
	doc := readDiscoveryDocument(t)
	d := &definition{
		Parameters: doc.Parameters.inQuery(), Methods: map[string]method{}, Schemas: map[string]map[string]string{},
	}
	for _, r := range routeTable() {
		collection, verb, _ := strings.Cut(r.name, ".")
		m, ok := doc.Resources[collection].Methods[verb]
		if !ok {
			t.Fatalf("the API has no method %s", r.name)
		}
		d.Methods[r.name] = method{
			Parameters: m.Parameters.inQuery(),
			Request:    doc.extract(d, m.Request, ""),
			Response:   doc.extract(d, m.Response, ""),
		}
	}

	want, _ := json.MarshalIndent(d, "", " ")
	want = append(want, '\n')
	if *update {
		if err := os.WriteFile("definition.json", want, 0o644); err != nil {
			t.Fatal(err)
		}
	} else if !bytes.Equal(definitionJSON, want) {
		t.Error("definition.json is outdated; run go test ./test/gcpemulator -run TestDefinitionMatchesTheSDK -update")
	}
}

func TestUndefinedNamesAreRejected(t *testing.T) {
	const (
		list      = "GET aggregated/instances?"
		insert    = "POST global/firewalls"
		rule      = `{"name": "a", "network": "global/networks/default", "allowed": [{"IPProtocol": "tcp"%s}]%s}`
		selection = "Invalid field selection"
		filter    = "Invalid list filter"
	)
	for _, tc := range []struct {
		request, body string
		// want is a part of the error message, or "" if the request is valid.
		want string
	}{
		{list + "includeAllScopes=true&prettyPrint=false", "", ""},
		{list + "returnPartialSuccess=true", "", "returnPartialSuccess"},
		{"GET aggregated/disks?returnPartialSuccess=true", "", "returnPartialSuccess"},
		{list + "requestId=of-another-method", "", "requestId"},
		{list + "fields=items/*/instances(name,labels)", "", ""},
		{list + "fields=items/*/instances(nome)", "", selection},
		{list + "filter=labels.any:*", "", ""},
		{list + "filter=label.any:*", "", filter},
		{"GET global/operations?filter=targetId:*", "", ""},
		{"GET global/operations?filter=labels.any:*", "", filter},
		{insert, fmt.Sprintf(rule, "", `, "sourceRanges": ["10.0.0.0/8"]`), ""},
		{insert, fmt.Sprintf(rule, "", `, "source_ranges": ["10.0.0.0/8"]`), "source_ranges"},
		{insert, fmt.Sprintf(rule, `, "port": "80"`, ""), "port"},
	} {
		code, response := send(tc.request, tc.body)
		if tc.want == "" && code != http.StatusOK ||
			tc.want != "" && (code != http.StatusBadRequest || !strings.Contains(response, tc.want)) {
			t.Errorf("%s %s: %d %s; want the error %q", tc.request, tc.body, code, response, tc.want)
		}
	}
}

// send sends one request, which is a method and a path within the project, to a new emulator.
func send(request, body string) (code int, response string) {
	method, path, _ := strings.Cut(request, " ")
	w := httptest.NewRecorder()
	New(Options{}).ServeHTTP(w, httptest.NewRequest(method, "/compute/v1/projects/project-a/"+path, strings.NewReader(body)))
	return w.Code, w.Body.String()
}
