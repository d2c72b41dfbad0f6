//go:build unix

package cli

// serviceCases returns crawls that also use a service of their own.
func serviceCases() map[string]runCase {
	return map[string]runCase{
		"a host that has got only uploads": {
			script: "curl -s https://shop.test/; curl -s -d a=1 https://shop.test/; curl -s -X PUT -d items https://store.test/feed",
			counts: "3 0 0", says: "epx: store.test has got only uploads.*NO_PROXY",
		},
		"a name without a dot": {
			script: "curl -s http://splash:8050/", counts: "0 1 0", says: "epx: add splash to NO_PROXY",
		},
		"a private name in a tunnel": {
			script: "curl -s https://Search.default.svc.cluster.local.:9200/ || true", counts: "0 1 0",
			says: "epx: add search.default.svc.cluster.local to NO_PROXY",
		},
		"a private name over SOCKS5, beside a commoner error": {
			script: `curl -s -x "socks5h://${EGRESS_GATEWAY#*//}" https://db.internal/; curl -s 'https://refused.test/[1-2]' || true`,
			counts: "0 1 0", says: "epx: add db.internal to NO_PROXY",
		},
		"a private address": {
			script: `curl -s --noproxy '' -x "${EGRESS_GATEWAY:?}" http://10.9.0.5:9200/`, counts: "0 1 0",
			says: "(?s)epx: add 10.9.0.5 to NO_PROXY.*for 10.9.0.5; your own service belongs in NO_PROXY",
		},
		// The gateway refuses the address before it chooses an exit, and the rig's proxy dials only
		// the rig's sites.
		"a metadata address": {
			script: `curl -s --noproxy '' -x "${EGRESS_GATEWAY:?}" -X PUT http://169.254.169.254/latest/api/token`,
			counts: "0 1 0",
			says:   `(?s)refused 169.254.169.254.*cloud's SDK.*NO_PROXY.*such as one for 169.254.169.254\n`,
		},
	}
}
