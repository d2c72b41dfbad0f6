package node

import (
	"encoding/json"
	"os"

	"sigs.k8s.io/yaml"
)

// object is the content of a configuration file, or a part of it.
type object = map[string]any

// podNetwork returns the CNI configuration, which gives each Pod a point-to-point link with this host
// as its gateway. Pods can reach the host's addresses and everything that it routes to. Their
// addresses are masqueraded when traffic leaves the host, but a server on the host sees the real ones.
//
// A bridge would not work. Between two Pods on one bridge, a response bypasses the NAT rules that
// translated the request to a Service, unless the host has loaded br_netfilter. That module would
// also affect the host's own bridges.
func podNetwork() object {
	return object{
		"cniVersion": "0.4.0",
		"name":       "pods",
		"plugins": []object{
			{
				"type": "ptp", "ipMasq": true,
				"ipam": object{
					"type":   "host-local",
					"ranges": [][]object{{{"subnet": podCIDR}}},
					"routes": []object{{"dst": "0.0.0.0/0"}},
				},
			},
			{"type": "portmap", "capabilities": object{"portMappings": true}},
		},
	}
}

func writeJSON(file string, v any) error {
	data, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(file, data, 0o600)
}

func writeYAML(file string, v any) error {
	data, err := yaml.Marshal(v)
	if err != nil {
		return err
	}
	return os.WriteFile(file, data, 0o600)
}
