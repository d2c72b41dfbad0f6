package host

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/host/savedflags"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/standalone"
)

// useRunning is a start with --detach that finds up running. It fails if that has another value for
// a flag of the command line.
func (o *startOptions) useRunning(dir standalone.Dir, up *standalone.Running) error {
	self := o.Installation.Self()
	differing := o.differingFlags(up)
	if len(differing) == 0 {
		fmt.Fprintf(o.Notes, "%s is already running in %s.\n", dir.Command(), dir)
		return o.saveFlags(dir)
	}

	message := fmt.Sprintf("%s is already running in %s, and was not started with this %s, so nothing has changed.\n"+
		"To apply that, run %s down, and then repeat this command.", dir.Command(), dir, flagList(differing), self)
	if lost := o.flagsLostByRestart(up); len(lost) > 0 {
		message += fmt.Sprintf(" Also give it the running one's %s, which it would otherwise lose.", flagList(lost))
	}

	if slices.Contains(differing, savedflags.FilesFlag) {
		if len(up.Files) > 0 {
			message += "\nKeep -f for each of its files, or their objects are dropped: " + strings.Join(up.Files, ", ")
		}
		message += "\nSites and Budgets need no restart: " + self + " apply -f FILE"
	}
	return errors.New(message)
}

// differingFlags returns the names of the given flags for which up has another value.
func (o *startOptions) differingFlags(up *standalone.Running) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(o.given)) {
		running, isSet := up.Flags[name]
		if !isSet {
			running = savedflags.Digest(name, []string{o.defaultOf(up, name)})
		}
		if running != savedflags.Digest(name, o.given[name]) {
			names = append(names, name)
		}
	}

	if o.settings.Demo && up.Site == "" {
		names = append(names, "demo")
	}
	return names
}

// defaultOf returns the value that up has for a flag without which it was started.
func (o *startOptions) defaultOf(up *standalone.Running, name string) string {
	switch {
	case name == "listen":
		return strings.TrimPrefix(up.Gateway, "http://")
	case name == "api-listen":
		return strings.TrimPrefix(up.API, "http://")
	case name == "console-listen":
		return "127.0.0.1:0"
	case name == "tls-listen" && up.Public != nil:
		return onAllAddresses(up.Public.Gateway)
	case name == "api-tls-listen" && up.Public != nil:
		return onAllAddresses(up.Public.API)
	case name == "namespace":
		return "default"
	case name == "probe-url":
		return v1alpha1.DefaultProbeURL
	case name == "probe-interval" && up.Flags["rotating"] == savedflags.Digest("rotating", []string{"true"}):
		return v1alpha1.DefaultRotatingProbeInterval.String()
	case name == "probe-interval":
		return v1alpha1.DefaultProbeInterval.String()
	}
	return o.savable.Default(name)
}

func onAllAddresses(publicURL string) string {
	u, err := url.Parse(publicURL)
	if err != nil {
		return ""
	}
	return "0.0.0.0:" + u.Port()
}

// flagsLostByRestart returns the names of the flags of up that are neither on this command line nor
// saved with their values.
func (o *startOptions) flagsLostByRestart(up *standalone.Running) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(up.Flags)) {
		if _, isGiven := o.given[name]; !isGiven && o.settings.Flags[name] != up.Flags[name] {
			names = append(names, name)
		}
	}
	return names
}

func flagList(names []string) string { return "--" + strings.Join(names, ", --") }
