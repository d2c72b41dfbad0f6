package gcpemulator

import (
	_ "embed" // for definition.json
	"encoding/json"
	"slices"
	"strings"
	"sync"
)

// definition has the names that the API defines for the emulator's methods.
type definition struct {
	// Parameters are the query parameters that every method accepts.
	Parameters []string          `json:"parameters"`
	Methods    map[string]method `json:"methods"`
	// Schemas gives the schema of each field of each schema. That is "" for a scalar, and the schema
	// of the elements for a list. A map has the one field anyKey.
	Schemas map[string]map[string]string `json:"schemas"`
}

// method has the query parameters of a method, and the schemas of its request and response bodies.
type method struct {
	Parameters []string `json:"parameters,omitempty"`
	Request    string   `json:"request,omitempty"`
	Response   string   `json:"response"`
}

const anyKey = "*"

// definitionJSON is an extract of the SDK's compute-api.json, which has 6 MB and which only the go
// command can locate. TestDefinitionMatchesTheSDK keeps the two in step.
//
//go:embed definition.json
var definitionJSON []byte

var loadDefinition = sync.OnceValues(func() (*definition, error) {
	d := &definition{}
	return d, json.Unmarshal(definitionJSON, d)
})

// checkDefined rejects a call that names a parameter or a field which its method does not have.
// Syntax errors are left to the code that uses the text.
func (c *call) checkDefined() error {
	d, err := loadDefinition()
	if err != nil {
		return err
	}
	m := d.Methods[c.name]

	for name := range c.query {
		if !slices.Contains(d.Parameters, name) && !slices.Contains(m.Parameters, name) {
			return errPayload(`Unknown name "` + name + `": Cannot bind query parameter.`)
		}
	}

	var body any
	_ = json.Unmarshal(c.body, &body)
	if name, found := d.undefinedIn(m.Request, body); found {
		return errUnknownField(name)
	}

	if text := c.query.Get("fields"); text != "" {
		selected := mask{}
		selected.parse(text)
		if !d.definesMask(m.Response, selected) {
			return errSelection(text)
		}
	}

	text := c.query.Get("filter")
	_, paths, _ := parseFilter(text)
	for _, path := range paths {
		if _, ok := d.schemaAt(d.listedBy(c.name), strings.Split(path, ".")...); !ok {
			return errFilter(text)
		}
	}
	return nil
}

// schemaAt returns the schema of the field at path below schema, and whether there is such a field.
func (d *definition) schemaAt(schema string, path ...string) (_ string, ok bool) {
	for _, name := range path {
		fields := d.Schemas[schema]
		if _, isMap := fields[anyKey]; isMap {
			name = anyKey
		}
		if schema, ok = fields[name]; !ok {
			return "", false
		}
	}
	return schema, true
}

// undefinedIn returns the name of a field in a decoded JSON value that schema does not have.
func (d *definition) undefinedIn(schema string, value any) (name string, found bool) {
	switch value := value.(type) {
	case []any:
		for _, element := range value {
			if name, found := d.undefinedIn(schema, element); found {
				return name, true
			}
		}
	case map[string]any:
		for key, field := range value {
			below, ok := d.schemaAt(schema, key)
			if !ok {
				return key, true
			}
			if name, found := d.undefinedIn(below, field); found {
				return name, true
			}
		}
	}
	return "", false
}

func (d *definition) definesMask(schema string, selected mask) bool {
	for name, rest := range selected {
		if below, ok := d.schemaAt(schema, name); !ok || !d.definesMask(below, rest) {
			return false
		}
	}
	return true
}

// listedBy returns the schema of the resources that a list method returns.
func (d *definition) listedBy(name string) string {
	path := []string{"items"}
	if collection, ok := strings.CutSuffix(name, ".aggregatedList"); ok {
		path = append(path, anyKey, collection)
	}

	schema, _ := d.schemaAt(d.Methods[name].Response, path...)
	return schema
}
