package registry

import (
	"reflect"

	"go.yaml.in/yaml/v3"
)

// node is a YAML value that the decoder stores unchanged, so that it can be decoded later.
type node struct{ *yaml.Node }

func addressable[T any](into *T) reflect.Value { return reflect.ValueOf(into).Elem() }
