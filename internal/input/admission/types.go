package admission

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"

	"k8s.io/apiextensions-apiserver/pkg/apis/apiextensions"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

type properties = map[string]apiextensions.JSONSchemaProps

// The schemas of what no CustomResourceDefinition describes.
var (
	textSchema    = apiextensions.JSONSchemaProps{Type: "string"}
	textMapSchema = apiextensions.JSONSchemaProps{
		Type:                 "object",
		AdditionalProperties: &apiextensions.JSONSchemaPropsOrBool{Schema: &textSchema},
	}
	metadataSchema = apiextensions.JSONSchemaProps{
		Type:       "object",
		Properties: properties{"namespace": textSchema, "labels": textMapSchema, "annotations": textMapSchema},
	}
	secretSchema = apiextensions.JSONSchemaProps{Type: "object", Properties: properties{
		"type": textSchema, "data": textMapSchema, "stringData": textMapSchema, "immutable": {Type: "boolean"},
	}}
)

// typeSchemas has the schemas by kind, because a file can have thousands of objects.
var typeSchemas sync.Map

// WrongType returns the path of the first field of o whose value has the wrong type, and what it
// must be. Both are empty if there is none. Neither quotes a value. It is safe for concurrent use.
func WrongType(o *unstructured.Unstructured) (path, problem string) {
	if path, problem = wrongType("metadata", o.Object["metadata"], &metadataSchema); problem != "" {
		return path, problem
	}
	path, problem = wrongType("", o.Object, typeSchema(o.GetKind()))
	return strings.TrimPrefix(path, "."), problem
}

// typeSchema returns nil for a kind that it does not know.
func typeSchema(kind string) *apiextensions.JSONSchemaProps {
	if kind == "Secret" {
		return &secretSchema
	}

	cached, found := typeSchemas.Load(kind)
	if !found {
		cached, _ = schemaOf(kind) // A Namespace has no definition.
		typeSchemas.Store(kind, cached)
	}
	schema, _ := cached.(*apiextensions.JSONSchemaProps)
	return schema
}

// wrongType leaves unknown fields and nulls to the validation that follows.
func wrongType(path string, value any, schema *apiextensions.JSONSchemaProps) (_, problem string) {
	if schema == nil || value == nil {
		return "", ""
	}
	if problem := typeProblem(value, schema); problem != "" {
		return path, problem
	}

	items, _ := value.([]any)
	for i := 0; i < len(items) && schema.Items != nil; i++ {
		if path, problem := wrongType(fmt.Sprintf("%s[%d]", path, i), items[i], schema.Items.Schema); problem != "" {
			return path, problem
		}
	}

	fields, _ := value.(map[string]any)
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if path, problem := wrongType(path+"."+name, fields[name], fieldSchema(schema, name)); problem != "" {
			return path, problem
		}
	}
	return "", ""
}

func fieldSchema(parent *apiextensions.JSONSchemaProps, name string) *apiextensions.JSONSchemaProps {
	if schema, known := parent.Properties[name]; known {
		return &schema
	}
	if parent.AdditionalProperties != nil {
		return parent.AdditionalProperties.Schema
	}
	return nil
}

func typeProblem(value any, schema *apiextensions.JSONSchemaProps) string {
	switch has := typeOf(value); {
	case schema.XIntOrString && has != "integer" && has != "string":
		return "must be a whole number or a string"
	case schema.Type == has:
	case schema.Type == "array":
		return "must be a list, so put even a single value in [brackets]"
	case schema.Type == "object":
		return "must be a mapping of keys to values"
	case schema.Type == "integer":
		return "must be a whole number, without quotes"
	case schema.Type == "boolean":
		return "must be true or false, without quotes"
	case schema.Type == "string" && (has == "array" || has == "object"):
		return "must be a string, and not a list or a mapping"
	case schema.Type == "string":
		return "must be a string, so quote numbers and words such as no or true"
	}
	return ""
}

// typeOf returns the name that a schema has for the type of a decoded JSON value.
func typeOf(value any) string {
	switch value := value.(type) {
	case map[string]any:
		return "object"
	case []any:
		return "array"
	case string:
		return "string"
	case bool:
		return "boolean"
	case float64:
		if value != math.Trunc(value) {
			return "number"
		}
	}
	return "integer"
}
