//go:build unix

package cli

// serviceCases returns crawls that also use a service of their own.
func serviceCases() map[string]runCase {
	return map[string]runCase{
		"a host that has got only uploads": {
			script: "curl -s https://shop.test/; curl -s -d a=1 https://shop.test/; curl -s -X PUT -d items https://store.test/feed",
			counts: "3 0 0", says: "epx: store.test has got only uploads.*NO_PROXY",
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
