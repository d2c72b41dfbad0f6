//go:build linux

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/hack/isolation"
)

// mostSites is the number of sites for which one run has addresses.
const mostSites = 254

// siteList gives each site of a run its own addresses and host names.
type siteList struct {
	plan
	count int
	// hosts has the sites' lines of /etc/hosts.
	hosts []byte
}

// add prepares a copy of the row's site, whose name ends with suffix.
func (l *siteList) add(r row, suffix string) (*site, error) {
	if l.count == mostSites {
		return nil, fmt.Errorf("the rows need more than %d sites; select fewer with -row", mostSites)
	}

	l.count++
	s, err := newSite(r, strings.ReplaceAll(r.Name, "_", "-")+suffix, l.count, l.plan)
	if err != nil {
		return nil, err
	}

	for i := range s.Hosts {
		l.hosts = fmt.Appendln(l.hosts, s.Address, s.host(i))
	}
	return s, nil
}

// makeResolvable makes the host names of the sites that have been added resolve.
func (l *siteList) makeResolvable() error {
	return replaceFile("/etc/hosts", filepath.Join(l.Dir, "hosts"), append([]byte("127.0.0.1 localhost\n"), l.hosts...))
}

// replaceFile writes text to file, and mounts that file over target inside the namespaces.
func replaceFile(target, file string, text []byte) error {
	if err := os.WriteFile(file, text, 0o644); err != nil {
		return err
	}
	return isolation.Bind(file, target)
}
