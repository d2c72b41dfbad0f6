package cli

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	utilyaml "k8s.io/apimachinery/pkg/util/yaml"
	kube "sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

const maxManifestBytes = 16 << 20

// appliedKinds are in the order in which they are applied, so that each object finds what it refers to, and no traffic goes
// uncounted.
var appliedKinds = []string{"Namespace", "Secret", v1alpha1.KindSite, v1alpha1.KindBudget, "Proxy", v1alpha1.KindProxyPool}

func (a *app) applyCommand() *cobra.Command {
	var files []string
	var dryRun bool
	cmd := &cobra.Command{
		Use:   "apply -f FILE",
		Short: "Create or update pools, proxies, sites and budgets from YAML or JSON",
		Long: `Create or update the ProxyPools, Proxies, Sites, Budgets, Secrets and Namespaces
in YAML or JSON files. All objects are checked before the first is written.`,
		Example: `  epx create pool de --provider cloud --dry-run > de.yaml
  epx apply -f de.yaml`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var objects []*unstructured.Unstructured
			for _, file := range files {
				data, err := readFile(cmd, file, maxManifestBytes)
				var more []*unstructured.Unstructured
				if err == nil {
					more, err = parseManifest(data)
				}
				if err != nil {
					return usagef("%s: %w", file, err)
				}
				objects = append(objects, more...)
			}
			return a.apply(cmd, objects, dryRun)
		},
	}
	cmd.Flags().StringArrayVarP(&files, "filename", "f", nil, "`FILE` to apply, or - for standard input; can be repeated")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only check the objects")
	_ = cmd.MarkFlagRequired("filename")
	return cmd
}

func (a *app) apply(cmd *cobra.Command, objects []*unstructured.Unstructured, dryRun bool) error {
	c, namespace, err := a.kube(cmd.Context())
	if err != nil {
		return err
	}
	slices.SortStableFunc(objects, func(x, y *unstructured.Unstructured) int {
		return slices.Index(appliedKinds, x.GetKind()) - slices.Index(appliedKinds, y.GetKind())
	})
	write := func(o *unstructured.Unstructured, options ...kube.ApplyOption) error {
		options = append(options, kube.FieldOwner("epx"), kube.ForceOwnership)
		return c.Apply(cmd.Context(), kube.ApplyConfigurationFromUnstructured(o), options...)
	}
	var secrets []*unstructured.Unstructured
	var newNamespaces []string
	for _, o := range objects {
		switch {
		case o.GetKind() == "Namespace":
			newNamespaces = append(newNamespaces, o.GetName())
		case o.GetNamespace() == "":
			o.SetNamespace(namespace)
		case a.namespace != "" && o.GetNamespace() != a.namespace:
			return usagef("%s %s: metadata.namespace differs from --namespace", o.GetKind(), o.GetName())
		}
		merged := o.DeepCopy()
		err := write(merged, kube.DryRunAll)
		if err == nil && o.GetKind() == "Secret" {
			secrets = append(secrets, merged)
		}
		if apierrors.IsNotFound(err) && slices.Contains(newNamespaces, o.GetNamespace()) {
			elsewhere := o.DeepCopy()
			elsewhere.SetNamespace(corev1.NamespaceDefault)
			err = write(elsewhere, kube.DryRunAll)
		}
		// The API server reports an unknown or mistyped field of an apply as an internal error.
		if err != nil && strings.Contains(err.Error(), "failed to create typed patch object") {
			_, field, _ := strings.Cut(err.Error(), "): ")
			if name, _, ok := strings.Cut(field, "expected string, got"); ok {
				field = name + "must be a string, so quote values such as no, true or 12"
			}
			return usagef("%s %s: %s; nothing was applied", o.GetKind(), o.GetName(), field)
		} else if err != nil {
			return fmt.Errorf("%s %s: %w; nothing was applied", o.GetKind(), o.GetName(), err)
		}
	}
	a.warnAbout(cmd.Context(), c, objects)
	a.warnOfReplacements(cmd, c, secrets)
	for _, o := range objects {
		result := "is valid"
		if !dryRun {
			if result, err = "applied", write(o); err != nil {
				return fmt.Errorf("%s %s: %w", o.GetKind(), o.GetName(), err)
			}
		}
		fmt.Fprintf(cmd.OutOrStdout(), "%s %s %s\n", o.GetKind(), o.GetName(), result)
	}
	return nil
}

// warnAbout names what is valid but will not work yet. It is no error, because a provider or a label can be added later.
func (a *app) warnAbout(ctx context.Context, c kube.Client, objects []*unstructured.Unstructured) {
	providers, _ := namesIn(ctx, c, &v1alpha1.ProviderHealthList{}, "") // Without the list, no provider is checked.
	for _, o := range objects {
		provider, _, _ := unstructured.NestedString(o.Object, "spec", "provider")
		inTemplate, _, _ := unstructured.NestedString(o.Object, "spec", "template", "spec", "provider")
		if provider += inTemplate; provider != "" && len(providers) > 0 && !slices.Contains(providers, provider) {
			fmt.Fprintf(a.notes, "Warning: %s %s names the provider %s, but the operator has only %s.\n", o.GetKind(), o.GetName(), provider, strings.Join(providers, ", "))
		}
		var pool v1alpha1.ProxyPool
		if o.GetKind() == v1alpha1.KindProxyPool && runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, &pool) == nil {
			a.warnAboutProvider(ctx, c, &pool)
		}
		if labels := o.GetLabels(); o.GetKind() == "Secret" && labels[v1alpha1.LabelProxyAuth]+labels[v1alpha1.LabelCloudInit] == "" {
			fmt.Fprintf(a.notes, "Warning: Proxies cannot use the Secret %s without the label %s or %s.\n", o.GetName(), v1alpha1.LabelProxyAuth, v1alpha1.LabelCloudInit)
		}
	}
}

var yamlLine = regexp.MustCompile(`line (\d+)`)

// parseManifest returns the objects of all documents and Lists. Its errors quote no value, because the file may hold Secrets.
func parseManifest(data []byte) (objects []*unstructured.Unstructured, err error) {
	if data, _, err = transform.Bytes(unicode.BOMOverride(transform.Nop), data); err != nil {
		return nil, errors.New("the file is not UTF-8 or UTF-16")
	}
	data = bytes.ReplaceAll(bytes.ReplaceAll(data, []byte("\r\n"), []byte("\n")), []byte("\r"), []byte("\n"))
	documents := utilyaml.NewYAMLReader(bufio.NewReader(bytes.NewReader(data)))
	for n := 1; ; n++ {
		document, err := documents.Read()
		if errors.Is(err, io.EOF) {
			break
		}
		if err == nil {
			document, err = yaml.YAMLToJSONStrict(document)
		}
		if err != nil {
			where := ""
			if m := yamlLine.FindStringSubmatch(err.Error()); m != nil {
				where = " near its line " + m[1]
			}
			return nil, fmt.Errorf("document %d is not valid YAML or repeats a key%s", n, where)
		}
		found, err := objectsOf(document)
		if err != nil {
			return nil, fmt.Errorf("document %d: %w", n, err)
		}
		objects = append(objects, found...)
	}
	if len(objects) == 0 {
		return nil, errors.New("the file contains no object")
	}
	return objects, nil
}

func objectsOf(document []byte) ([]*unstructured.Unstructured, error) {
	if string(document) == "null" {
		return nil, nil
	}
	decoded, _, err := unstructured.UnstructuredJSONScheme.Decode(document, nil, nil)
	if err != nil {
		return nil, errors.New("an object needs apiVersion and kind")
	}
	var objects []*unstructured.Unstructured
	switch d := decoded.(type) {
	case *unstructured.Unstructured:
		objects = append(objects, d)
	case *unstructured.UnstructuredList:
		for i := range d.Items {
			objects = append(objects, &d.Items[i])
		}
	}
	for _, o := range objects {
		if err := checkObject(o); err != nil {
			return nil, err
		}
		// What epx get prints can be applied again, also elsewhere.
		for _, field := range []string{"managedFields", "resourceVersion", "uid", "creationTimestamp", "generation", "finalizers"} {
			unstructured.RemoveNestedField(o.Object, "metadata", field)
		}
		delete(o.Object, "status")
	}
	return objects, nil
}

func checkObject(o *unstructured.Unstructured) error {
	kind, version := slices.Index(appliedKinds, o.GetKind()), "v1"
	if strings.HasPrefix(o.GetKind(), "Proxy") || o.GetKind() == v1alpha1.KindSite || o.GetKind() == v1alpha1.KindBudget {
		version = v1alpha1.GroupVersion().String()
	}
	switch {
	case kind < 0:
		return fmt.Errorf("kind must be %s; use kubectl for other kinds", either(appliedKinds))
	case o.GetAPIVersion() != version:
		return fmt.Errorf("apiVersion of a %s must be %s", o.GetKind(), version)
	case o.GetName() == "":
		return errors.New("metadata.name is required and must be a string")
	case o.GetKind() != "Secret":
		return nil
	}
	// The API server would quote a value of the wrong type.
	data, err := o.MarshalJSON()
	if err != nil || json.Unmarshal(data, &corev1.Secret{}) != nil {
		return fmt.Errorf("Secret %s: the values of stringData must be strings, so quote numbers, and those of data must be base64", o.GetName())
	}
	return nil
}
