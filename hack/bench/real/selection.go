//go:build linux

package main

import (
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/hack/needs"
)

// allProxies is the name that selects every row with a real proxy.
const allProxies = "proxies"

// selection has the rows of one run.
type selection struct {
	servers []row
	proxies []proxyRow
}

func selectRows(o options) (s selection, err error) {
	if o.rows == "" {
		if o.file == "" {
			s.proxies = proxyRows()
		}
		s.servers, err = loadRows(o.file, "")
		return s, err
	}
	names := strings.Split(o.rows, ",")
	for _, r := range proxyRows() {
		if slices.Contains(names, r.name) || slices.Contains(names, allProxies) {
			s.proxies = append(s.proxies, r)
		}
	}
	names = slices.DeleteFunc(names, func(name string) bool { return slices.Contains(proxyRowNames(), name) })
	if len(names) > 0 {
		s.servers, err = loadRows(o.file, strings.Join(names, ","))
	}
	return s, err
}

func proxyRowNames() []string {
	names := []string{allProxies}
	for _, r := range proxyRows() {
		names = append(names, r.name)
	}
	return names
}

// needed returns the programs and files without which the rows cannot run.
func (s selection) needed() []needs.Need {
	all := needed(s.servers)
	for _, r := range s.proxies {
		for _, n := range r.needed() {
			if !slices.Contains(all, n) {
				all = append(all, n)
			}
		}
	}
	return all
}

// programs returns the pattern of the packages that must be built, or nothing.
func (s selection) programs(o options) string {
	switch {
	case len(s.servers) > 0:
		return "./cmd/..."
	case o.epx == "":
		return "./cmd/epx"
	}
	return ""
}
