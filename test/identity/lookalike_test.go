package identity

import (
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

var crawlOwner = provider.Owner{Installation: "crawl", Cluster: "here"}

// lookalike is a set of labels that a foreign instance may have.
type lookalike struct {
	name   string
	labels map[string]string
}

// lookalikes returns variations of the ownership labels of a Proxy's instance. Each lacks or
// changes something that is needed for the operator to own the instance.
func lookalikes(key types.NamespacedName, uid types.UID) []lookalike {
	marks := provider.Marks{
		UID: string(uid), Namespace: key.Namespace, Name: key.Name, Installation: crawlOwner.Installation, Cluster: crawlOwner.Cluster,
		Spec: provider.SpecMark(provider.SpecInput{UID: string(uid), Port: 3128}), Attempt: 1,
	}
	list := []lookalike{
		{"a machine without labels", nil},
		{"a machine with labels of its own", map[string]string{"team": "crawlers", "uid": string(uid)}},
	}

	with := func(name, label string, value func() string) {
		labels := marks.ToMap()
		if value == nil {
			delete(labels, label)
		} else {
			labels[label] = value()
		}
		list = append(list, lookalike{name, labels})
	}
	for _, label := range []string{
		provider.LabelManaged, provider.LabelUID, provider.LabelInstallation, provider.LabelCluster, provider.LabelAttempt,
	} {
		with("an instance without "+strings.TrimPrefix(label, "proxy-operator-"), label, nil)
	}

	for _, c := range []struct{ label, value string }{
		{provider.LabelManaged, "TRUE"}, {provider.LabelManaged, "false"},
		{provider.LabelInstallation, "archive"}, {provider.LabelInstallation, "crawl-2"}, {provider.LabelInstallation, "Crawl"},
		{provider.LabelCluster, "there"}, {provider.LabelCluster, ""},
		{provider.LabelAttempt, "first"}, {provider.LabelAttempt, "0"}, {provider.LabelAttempt, "-1"}, {provider.LabelAttempt, "1.0"},
		{provider.LabelAttempt, "9223372036854775808"}, {provider.LabelAttempt, ""},
	} {
		with("an instance marked "+strings.TrimPrefix(c.label, "proxy-operator-")+"="+c.value, c.label, func() string { return c.value })
	}

	// This copy has only the first half of the labels, sorted by name.
	half := marks.ToMap()
	for i, label := range slices.Sorted(maps.Keys(half)) {
		if i >= 4 {
			delete(half, label)
		}
	}
	return append(list, lookalike{"half a copy", half})
}

// lookalikesAtOurID returns the lookalikes and one more, which matters only at the ID where the
// operator expects a particular Proxy's instance.
func lookalikesAtOurID(key types.NamespacedName, uid types.UID) []lookalike {
	other := provider.Marks{
		UID: "6f1c3d1e-0000-4000-8000-00000000dead", Namespace: key.Namespace, Name: key.Name,
		Installation: "archive", Cluster: crawlOwner.Cluster, Spec: "v1-0123456789abcdef", Attempt: 1,
	}
	list := lookalikes(key, uid)
	list = append(list, lookalike{"another installation's instance of another Proxy", other.ToMap()})
	return list
}
