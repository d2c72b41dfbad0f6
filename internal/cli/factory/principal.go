package factory

import "github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"

// checkAdministrator returns an error if commands use the epx up or epx serve of this host with
// another token than its own, as after epx env --as. They then get only its API, as on another
// machine, although the user could read the data directory and the kubeconfig.
func (in *Installation) checkAdministrator() error {
	token := givenToken()
	if token == "" || in.ignoresToken || in.run != nil || in.flags.namesCluster() {
		return nil
	}

	dir, err := in.Dir()
	if err != nil {
		return nil //nolint:nilerr // there is no host
	}
	up, _ := dir.Running()
	if up == nil || token == up.Token {
		return nil
	}

	if _, meant, _ := in.local(); !in.namesAPIOf(up) && !in.usesAPIOf(meant) {
		return nil
	}
	return noKubernetesError{exit.Unreachablef(
		`DISCOVERY_TOKEN is not the administrator's token, which this command needs; to use that, run eval "$(%s env)"`, in.Self())}
}

// AsAdministrator returns the installation with the data directory, whatever token the environment
// has. It is for commands whose flags say whom they act as.
func (in *Installation) AsAdministrator() *Installation {
	other := in.derive()
	other.ignoresToken = true
	return other
}
