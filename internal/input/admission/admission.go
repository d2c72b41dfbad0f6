// Package admission checks and completes objects as a Kubernetes API server does when they are
// created. It runs the server's own library on the project's CustomResourceDefinitions, so a file
// and a cluster have one definition of a valid object.
package admission

import (
	"context"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"k8s.io/apiextensions-apiserver/pkg/apis/apiextensions"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/cel"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/defaulting"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/listtype"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/objectmeta"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/pruning"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/validation"
	apivalidation "k8s.io/apimachinery/pkg/api/validation"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/validation/field"
	celconfig "k8s.io/apiserver/pkg/apis/cel"
	"sigs.k8s.io/yaml"

	"github.com/egress-proxies/egress-proxies-operator/config"
)

// Validator compiles the schema of a kind when it gets the first object of that kind. The zero
// value is ready. It is not safe for concurrent use.
type Validator struct{ kinds map[string]*compiled }

type compiled struct {
	structural *schema.Structural
	values     validation.SchemaValidator
	rules      *cel.Validator
}

// Admit adds the defaults to o, which must have a namespace, and returns what is wrong with it.
// Unknown fields are wrong.
func (v *Validator) Admit(ctx context.Context, o *unstructured.Unstructured) field.ErrorList {
	kind, err := v.compiled(o.GetKind())
	if err != nil {
		return field.ErrorList{field.InternalError(field.NewPath("kind"), err)}
	}

	delete(o.Object, "status")
	errs := CheckMetadata(o)
	for _, path := range pruning.PruneWithOptions(o.Object, kind.structural, true,
		schema.UnknownFieldPathOptions{TrackUnknownFieldPaths: true}) {
		errs = append(errs, Unknown(path))
	}

	defaulting.PruneNonNullableNullsWithoutDefaults(o.Object, kind.structural)
	defaulting.Default(o.Object, kind.structural)
	errs = append(errs, validation.ValidateCustomResource(nil, o.Object, kind.values)...)
	errs = append(errs, listtype.ValidateListSetsAndMaps(nil, kind.structural, o.Object)...)
	if len(errs) > 0 { // the rules rely on the types and bounds
		return errs
	}
	errs, _ = kind.rules.Validate(ctx, nil, kind.structural, o.Object, nil, celconfig.RuntimeCELCostBudget)
	return errs
}

// CheckMetadata returns what is wrong with the metadata of an object of any kind.
func CheckMetadata(o *unstructured.Unstructured) (errs field.ErrorList) {
	root := field.NewPath("metadata")
	metadata, _, unknown, err := objectmeta.GetObjectMetaWithOptions(o.Object,
		objectmeta.ObjectMetaOptions{ReturnUnknownFieldPaths: true})
	if err != nil || metadata == nil {
		return field.ErrorList{field.Invalid(root, field.OmitValueType{},
			"names, labels and annotations must be strings, so quote numbers, true and false")}
	}

	for _, path := range unknown {
		errs = append(errs, Unknown(path))
	}
	return append(errs, apivalidation.ValidateObjectMeta(metadata, true, apivalidation.NameIsDNSSubdomain, root)...)
}

const unknownField = "unknown field"

// Unknown is the error for a field that its object does not have.
func Unknown(path string) *field.Error {
	return &field.Error{Type: field.ErrorTypeForbidden, Field: path, Detail: unknownField}
}

// IsUnknown reports whether err has come from Unknown.
func IsUnknown(err *field.Error) bool { return err.Detail == unknownField }

// First returns the error that the user should see of errs, which must not be empty.
func First(errs field.ErrorList) (path, problem string) {
	slices.SortStableFunc(errs, func(a, b *field.Error) int { return strings.Compare(a.Field, b.Field) })
	// A misspelled field also makes the right one seem missing.
	if i := slices.IndexFunc(errs, IsUnknown); i >= 0 {
		return errs[i].Field, errs[i].Detail
	}
	return errs[0].Field, errs[0].ErrorBody()
}

func (v *Validator) compiled(kind string) (*compiled, error) {
	if c := v.kinds[kind]; c != nil {
		return c, nil
	}

	props, err := schemaOf(kind)
	if err != nil {
		return nil, err
	}

	delete(props.Properties, "status")
	c := &compiled{}
	if c.structural, err = schema.NewStructural(props); err != nil {
		return nil, err
	}
	if c.values, _, err = validation.NewSchemaValidator(props); err != nil {
		return nil, err
	}

	c.rules = cel.NewValidator(c.structural, true, celconfig.PerCallLimit)
	if v.kinds == nil {
		v.kinds = map[string]*compiled{}
	}
	v.kinds[kind] = c
	return c, nil
}

func schemaOf(kind string) (*apiextensions.JSONSchemaProps, error) {
	files, err := fs.Glob(config.CRDs, "crd/*")
	if err != nil {
		return nil, err
	}

	for _, file := range files {
		var crd apiextensionsv1.CustomResourceDefinition
		data, err := config.CRDs.ReadFile(file)
		if err != nil {
			return nil, err
		}
		if err := yaml.Unmarshal(data, &crd); err != nil {
			return nil, err
		}
		if crd.Spec.Names.Kind == kind {
			props := &apiextensions.JSONSchemaProps{}
			return props, apiextensionsv1.Convert_v1_JSONSchemaProps_To_apiextensions_JSONSchemaProps(crd.Spec.Versions[0].Schema.OpenAPIV3Schema,
				props, nil)
		}
	}
	return nil, fmt.Errorf("there is no CustomResourceDefinition for %s", kind)
}
