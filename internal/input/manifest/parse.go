// Package manifest reads the files of epx apply and epx edit, and makes the stored objects what
// those files say.
package manifest

import (
	"bufio"
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	utilyaml "k8s.io/apimachinery/pkg/util/yaml"
	"sigs.k8s.io/yaml"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/admission"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/textfile"
)

// MaxBytes bounds the size of a file.
const MaxBytes = 16 << 20

const kindProxy = "Proxy"

// kinds are in the order in which they are applied, so that each object finds what it refers to,
// and no traffic goes uncounted.
var kinds = []string{"Namespace", "Secret", v1alpha1.KindSite, v1alpha1.KindBudget, kindProxy, v1alpha1.KindProxyPool}

// Object is one object of a file.
type Object struct {
	*unstructured.Unstructured
	// Row says that it is from epx get proxies, which prints only some fields of the spec.
	Row bool
	// Path is that of its file. Parse leaves it empty.
	Path string
	// tierIsFilled says that the file states no tier, and that Parse has derived one from the price.
	tierIsFilled bool
}

// String returns the kind and the name.
func (o Object) String() string { return o.GetKind() + " " + o.GetName() }

// Ordered returns the objects in the order in which to write them. Of several with the same name,
// it keeps the last.
func Ordered(objects []Object) (ordered []Object) {
	seen := map[string]bool{}
	for _, o := range slices.Backward(objects) {
		if key := o.GetNamespace() + "/" + o.String(); !seen[key] {
			seen[key] = true
			ordered = append(ordered, o)
		}
	}

	slices.Reverse(ordered)
	slices.SortStableFunc(ordered, func(x, y Object) int {
		return slices.Index(kinds, x.GetKind()) - slices.Index(kinds, y.GetKind())
	})
	return ordered
}

// FieldError is the error of Parse for a value of the wrong type, or with an invisible character.
type FieldError struct {
	Object Object
	// Line is 0 if it is unknown.
	Line          int
	Path, Problem string
}

func (e *FieldError) Error() string {
	text := fmt.Sprintf("%s: %s: %s", e.Object, e.Path, e.Problem)
	if e.Line == 0 {
		return text
	}
	return fmt.Sprintf("line %d: %s", e.Line, text)
}

var yamlLine = regexp.MustCompile(`line (\d+)`)

// Parse returns the objects of all documents, Lists and arrays. Its errors quote no value, because
// the file may hold Secrets.
func Parse(data []byte) (objects []Object, err error) {
	data = textfile.Decode(data)
	data = bytes.ReplaceAll(bytes.ReplaceAll(data, []byte("\r\n"), []byte("\n")), []byte("\r"), []byte("\n"))
	documents := utilyaml.NewYAMLReader(bufio.NewReader(bytes.NewReader(data)))
	for n, offset := 1, 0; ; n++ {
		document, err := documents.Read()
		if errors.Is(err, io.EOF) {
			break
		}

		// The reader leaves out the separators, and ends each line.
		offset += max(bytes.Index(data[offset:], bytes.TrimSuffix(document, []byte("\n"))), 0)
		linesBefore := bytes.Count(data[:offset], []byte("\n"))
		offset = min(offset+len(document), len(data))
		var converted []byte
		if err == nil {
			converted, err = toJSON(document)
		}

		if err != nil {
			where := ""
			if m := yamlLine.FindStringSubmatch(err.Error()); m != nil {
				line, _ := strconv.Atoi(m[1])
				where = fmt.Sprintf(" near line %d", linesBefore+line)
			}
			return nil, fmt.Errorf("document %d is not valid YAML or repeats a key%s%s",
				n, where, spaceHint(document, linesBefore, false))
		}

		found, err := objectsOf(converted)
		if err != nil {
			return nil, fmt.Errorf("document %d: %w (it begins at line %d)%s",
				n, err, linesBefore+1, spaceHint(document, linesBefore, true))
		}

		for _, o := range found {
			path, problem := checkValues(o)
			if problem != "" {
				problem += spaceHint(document, linesBefore, true)
			} else {
				path, problem = checkSpaces(o)
			}

			if problem != "" {
				return nil, &FieldError{Object: o, Line: Line(data, o, path), Path: path, Problem: problem}
			}
		}
		objects = append(objects, found...)
	}

	if len(objects) == 0 {
		return nil, errors.New("the file contains no object")
	}
	return objects, nil
}

// toJSON also takes the escapes of JSON that the YAML parser rejects, such as \/ and surrogate pairs.
func toJSON(document []byte) ([]byte, error) {
	converted, err := yaml.YAMLToJSONStrict(document)
	if err != nil && jsontext.Value(document).IsValid() {
		return document, nil
	}
	return converted, err
}

func objectsOf(document []byte) (objects []Object, err error) {
	// epx get prints an array.
	var items []json.RawMessage
	if json.Unmarshal(document, &items) != nil {
		items = []json.RawMessage{document}
	}

	for _, item := range items {
		found, err := decode(item)
		if err != nil {
			return nil, err
		}
		objects = append(objects, found...)
	}

	for i, o := range objects {
		if err := checkObject(o.Unstructured); err != nil {
			return nil, err
		}

		normalize(o)
		objects[i].fillTier()
		// What epx get prints can be applied again, also elsewhere.
		for _, field := range []string{
			"managedFields", "resourceVersion", "uid", "creationTimestamp", "generation", "finalizers",
		} {
			unstructured.RemoveNestedField(o.Object, "metadata", field)
		}
		delete(o.Object, "status")
	}
	return objects, nil
}

var errNoKind = errors.New("an object needs apiVersion and kind, unless it is from epx get proxies")

func decode(item []byte) (objects []Object, err error) {
	if string(item) == "null" {
		return nil, nil
	}
	if row, ok := parseRow(item); ok {
		return []Object{row}, nil
	}

	decoded, _, err := unstructured.UnstructuredJSONScheme.Decode(item, nil, nil)
	if err != nil {
		return nil, errNoKind
	}

	switch d := decoded.(type) {
	case *unstructured.Unstructured:
		objects = append(objects, Object{Unstructured: d})
	case *unstructured.UnstructuredList:
		for i := range d.Items {
			objects = append(objects, Object{Unstructured: &d.Items[i]})
		}
	}
	return objects, nil
}

func checkObject(o *unstructured.Unstructured) error {
	kind, version := slices.Index(kinds, o.GetKind()), "v1"
	if strings.HasPrefix(o.GetKind(), "Proxy") || o.GetKind() == v1alpha1.KindSite ||
		o.GetKind() == v1alpha1.KindBudget {
		version = v1alpha1.GroupVersion().String()
	}

	switch {
	case kind < 0:
		return fmt.Errorf("kind must be one of %s; use kubectl for other kinds", strings.Join(kinds, ", "))
	case o.GetAPIVersion() != version:
		return fmt.Errorf("apiVersion of a %s must be %s", o.GetKind(), version)
	case o.GetName() == "":
		return errors.New("metadata.name is required and must be a string")
	}
	return nil
}

// checkValues finds a value of the wrong type. The API server would quote that value, in the syntax
// of Go.
func checkValues(o Object) (path, problem string) {
	if path, problem = admission.WrongType(o.Unstructured); problem != "" || o.GetKind() != "Secret" {
		return path, problem
	}
	if data, err := o.MarshalJSON(); err != nil || json.Unmarshal(data, &corev1.Secret{}) != nil {
		return "data", "the values must be base64, so put plain text into stringData"
	}
	return "", ""
}
