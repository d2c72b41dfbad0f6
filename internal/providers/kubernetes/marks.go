package kubernetes

import (
	"maps"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// annotationRevision is the annotation that holds the revision of the credentials. It is set on the
// Secret, and also on the Pod, where a change makes the kubelet refresh the mounted Secret.
const annotationRevision = "proxy-operator-credentials"

// asAnnotations lists the ownership keys that are stored as annotations, because their values may
// not fit into a label.
var asAnnotations = []string{provider.LabelNamespace, provider.LabelName, provider.LabelSpec}

// putMarks writes the ownership metadata m to the labels and annotations of an object.
func putMarks(o *metav1.ObjectMeta, m provider.Marks) {
	all := m.ToMap()
	if o.Annotations == nil {
		o.Annotations = map[string]string{}
	}

	for _, key := range asAnnotations {
		o.Annotations[key] = all[key]
		delete(all, key)
	}

	if o.Labels == nil {
		o.Labels = map[string]string{}
	}
	maps.Copy(o.Labels, all)
}

// marksOf reads the ownership metadata that putMarks wrote. If a required part is missing, it
// returns the zero value, and the object counts as not ours.
func marksOf(o *metav1.ObjectMeta) provider.Marks {
	all := maps.Clone(o.Labels)
	if all == nil {
		return provider.Marks{}
	}

	for _, key := range asAnnotations {
		value, ok := o.Annotations[key]
		if !ok {
			return provider.Marks{}
		}
		all[key] = value
	}
	m, _ := provider.MarksFromMap(all)
	return m
}

// selector returns the label selector for this installation's objects.
func selector(o provider.Owner) string { return labels.SelectorFromSet(ownerLabels(o)).String() }

func ownerLabels(o provider.Owner) labels.Set {
	return labels.Set{
		provider.LabelManaged:      provider.LabelManagedValue,
		provider.LabelInstallation: o.Installation, provider.LabelCluster: o.Cluster,
	}
}

// reserved reports whether the operator sets this annotation itself, so that the configuration must
// not set it.
func reserved(key string) bool {
	return key == annotationRevision || slices.Contains(asAnnotations, key)
}
