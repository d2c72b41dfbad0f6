package embedded

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/admission"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/manifest"
)

// Objects are the valid contents of some files.
type Objects struct {
	Proxies []*v1alpha1.Proxy
	Secrets []*corev1.Secret
	Sites   []*v1alpha1.Site
	Budgets []*v1alpha1.Budget
	// Origins has an entry for each Site and Budget.
	Origins []Origin
	// Replacing has those that are used in place of a stored object with the same name.
	Replacing []Origin
}

// Origin says where a Site or a Budget comes from. The data directory stores it.
type Origin struct {
	Kind      string `json:"kind"`
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	// File is empty for an object that a command has stored.
	File string `json:"file,omitempty"`
}

// SameObject reports whether both are about one object, whatever their files.
func (o Origin) SameObject(other Origin) bool {
	return o.Kind == other.Kind && o.Namespace == other.Namespace && o.Name == other.Name
}

// IsInAFile reports whether a Site or a Budget comes from one of the user's files.
func (all *Objects) IsInAFile(object Origin) bool {
	return slices.ContainsFunc(all.Origins, func(o Origin) bool { return o.SameObject(object) && o.File != "" })
}

// located is an object with its file.
type located struct {
	manifest.Object
	file *File
}

func (o located) origin() Origin {
	origin := Origin{Kind: o.GetKind(), Namespace: o.GetNamespace(), Name: o.GetName()}
	if !o.file.Stored {
		origin.File = o.file.Path
	}
	return origin
}

// invalid returns the error for a field of o, with its file and line.
func (o located) invalid(path, problem string) error {
	place := o.file.Path
	if line := manifest.Line(o.file.Data, o.Object, path); line > 0 {
		place = fmt.Sprintf("%s:%d", place, line)
	}
	return fmt.Errorf("%s: %s: %s: %s", place, o.Object, path, problem)
}

// invalidFields returns the error for the first of errs, or nil.
func (o located) invalidFields(errs field.ErrorList) error {
	if len(errs) == 0 {
		return nil
	}
	return o.invalid(admission.First(errs))
}

// Decode returns the objects of all files, or an error about the first that is invalid. One without
// a namespace is put into namespace. Errors quote nothing from a Secret.
func Decode(ctx context.Context, files []File, namespace string) (*Objects, error) {
	all, replacing, err := parse(files, namespace)
	if err != nil {
		return nil, err
	}

	var validator admission.Validator
	objects := &Objects{Replacing: replacing}
	for _, o := range all {
		if err := objects.add(ctx, &validator, o); err != nil {
			return nil, err
		}
	}
	return objects, nil
}

// parse returns the Secrets first, so that each Proxy finds its own. A stored file must be the last.
func parse(files []File, namespace string) (_ []located, replacing []Origin, _ error) {
	var secrets, others []located
	seen := map[string]located{}
	for i := range files {
		file := &files[i]
		if file.Err != nil {
			return nil, nil, file.Err
		}
		if file.Stored && len(file.Data) == 0 {
			continue
		}

		objects, err := manifest.Parse(file.Data)
		if wrong, ok := errors.AsType[*manifest.FieldError](err); ok {
			return nil, nil, located{wrong.Object, file}.invalid(wrong.Path, wrong.Problem)
		}
		if err != nil {
			return nil, nil, fmt.Errorf("%s: %w", file.Path, err)
		}

		for _, object := range objects {
			o := located{object, file}
			if o.GetNamespace() == "" {
				o.SetNamespace(namespace)
			}

			key := o.GetNamespace() + "/" + o.String()
			switch earlier, repeated := seen[key]; {
			case repeated && file.Stored: // An object from -f belongs to its file.
				replacing = append(replacing, earlier.origin())
			case repeated && !reflect.DeepEqual(earlier.Object, o.Object):
				return nil, nil, o.invalid("metadata.name",
					"another "+o.GetKind()+" in "+earlier.file.Path+" has the same name")
			case repeated:
			case o.GetKind() == "Secret":
				secrets = append(secrets, o)
			default:
				others = append(others, o)
			}
			seen[key] = o
		}
	}
	return append(secrets, others...), replacing, nil
}

func (all *Objects) add(ctx context.Context, validator *admission.Validator, o located) error {
	switch kind := o.GetKind(); {
	case o.Row:
		return fmt.Errorf("%s: the output of epx get proxies has no complete Proxies; pass a list with --proxies",
			o.file.Path)
	case kind == "Namespace": // only a cluster needs one
		return nil
	case kind == v1alpha1.KindProxyPool:
		return o.invalid("kind", "a pool creates proxies, which needs epx up or a cluster")
	case kind == "Secret":
		return all.addSecret(o)
	}

	if err := o.invalidFields(validator.Admit(ctx, o.Unstructured)); err != nil {
		return err
	}

	switch o.GetKind() {
	case v1alpha1.KindSite:
		all.Origins = append(all.Origins, o.origin())
		return appendTyped(&all.Sites, o)
	case v1alpha1.KindBudget:
		all.Origins = append(all.Origins, o.origin())
		return appendTyped(&all.Budgets, o)
	}

	if err := appendTyped(&all.Proxies, o); err != nil {
		return err
	}
	return all.checkProxy(all.Proxies[len(all.Proxies)-1], o)
}

func appendTyped[T any](all *[]*T, o located) error {
	typed := new(T)
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(o.Unstructured.Object, typed); err != nil {
		return o.invalid("spec", err.Error())
	}
	*all = append(*all, typed)
	return nil
}

// addSecret moves stringData into data, as an API server does.
func (all *Objects) addSecret(o located) error {
	errs := admission.CheckMetadata(o.Unstructured)
	for name := range o.Unstructured.Object {
		if !slices.Contains([]string{"apiVersion", "kind", "metadata", "type", "data", "stringData", "immutable"},
			name) {
			errs = append(errs, admission.Unknown(name))
		}
	}

	if err := o.invalidFields(errs); err != nil {
		return err
	}

	s := &corev1.Secret{}
	if runtime.DefaultUnstructuredConverter.FromUnstructured(o.Unstructured.Object, s) != nil {
		// its error could quote a value
		return o.invalid("data", "the values must be base64, and those of stringData must be strings")
	}

	if s.Data == nil {
		s.Data = map[string][]byte{}
	}
	for key, value := range s.StringData {
		s.Data[key] = []byte(value)
	}
	all.Secrets = append(all.Secrets, s)
	return nil
}

// checkProxy finds what a cluster would admit, and only report in the status of p.
func (all *Objects) checkProxy(p *v1alpha1.Proxy, o located) error {
	switch {
	case p.Managed():
		return o.invalid("spec.mode", "a Managed Proxy is created at a provider, which needs epx up or a cluster")
	case p.Spec.Endpoint.SiteCA != "" && !fleet.HasValidSiteCA(p.Spec.Endpoint):
		return o.invalid("spec.endpoint.siteCA", "it contains no PEM certificate")
	case p.Spec.Auth == nil:
		return nil
	}

	wanted := types.NamespacedName{Namespace: p.Namespace, Name: p.Spec.Auth.SecretRef.Name}
	err := errors.New("no file has the Secret " + wanted.Name +
		"; epx create vendor --dry-run prints it with --show-secrets")
	if i := slices.IndexFunc(all.Secrets, func(s *corev1.Secret) bool {
		return s.Name == wanted.Name && s.Namespace == wanted.Namespace
	}); i >= 0 {
		_, err = fleet.CredentialsFromSecret(all.Secrets[i], true)
	}

	if err != nil {
		return o.invalid("spec.auth.secretRef.name", err.Error())
	}
	return nil
}
