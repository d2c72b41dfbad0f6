package gcp

import (
	"fmt"
	"maps"
	"strconv"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
)

const (
	// labelAddress is the label that records whether clients connect to the VM's external or internal
	// address. A VM keeps the address type that it was created with, even if the configuration changes.
	labelAddress = cloudvm.LabelPrefix + "address"
	// described is the prefix of VM and disk descriptions. The Proxy's namespace and name follow
	// it. They cannot be labels, because they may be too long or contain dots.
	described = "crawl.example.com/proxy "
)

// labels returns the labels for a VM and its disk: the ownership labels, the port, the address type
// and the configured labels.
func (p *Provider) labels(m provider.Marks, port int32) map[string]string {
	all := maps.Clone(p.config.Labels)
	if all == nil {
		all = map[string]string{}
	}

	for key, value := range m.ToMap() {
		if key != provider.LabelNamespace && key != provider.LabelName {
			all[key] = value
		}
	}
	all[cloudvm.LabelPort], all[labelAddress] = strconv.Itoa(int(port)), p.config.AddressType
	return all
}

func describe(m provider.Marks) string { return described + m.Namespace + "/" + m.Name }

// marksOf reads the ownership metadata from a resource's labels and description. It returns the
// zero value if a required label is missing or invalid. The description is optional, and only
// supplies the Proxy's namespace and name.
func marksOf(labels map[string]string, description string) provider.Marks {
	m, ok := provider.MarksFromMap(labels)
	if !ok {
		return provider.Marks{}
	}

	name, ok := strings.CutPrefix(description, described)
	if ok {
		m.Namespace, m.Name, _ = strings.Cut(name, "/")
	}
	return m
}

func portOf(labels map[string]string) int32 {
	port, err := strconv.ParseInt(labels[cloudvm.LabelPort], 10, 32)
	if err != nil || port < 1 || port > 65535 {
		return 0
	}
	return int32(port)
}

// mine returns the list filter that selects this installation's resources.
func mine(o provider.Owner) string {
	return fmt.Sprintf("labels.%s=%q AND labels.%s=%q AND labels.%s=%q",
		provider.LabelManaged, provider.LabelManagedValue, provider.LabelInstallation,
		o.Installation, provider.LabelCluster, o.Cluster)
}
