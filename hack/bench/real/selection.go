//go:build linux

package main

import (
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/hack/needs"
)

const (
	// allProxies is the name that selects every row with a real proxy.
	allProxies = "proxies"
	// allFrameworks is the name that selects every row for Scrapy and Crawlee.
	allFrameworks = "frameworks"
)

// selection has the rows of one run.
type selection struct {
	servers, frameworks []row
	proxies             []proxyRow
}

func selectRows(o options) (s selection, err error) {
	if o.rows == "" {
		if o.file == "" {
			s.proxies = proxyRows()
		}
		return s.withRows(o.file, "")
	}

	names := strings.Split(o.rows, ",")
	for _, r := range proxyRows() {
		if slices.Contains(names, r.name) || slices.Contains(names, allProxies) {
			s.proxies = append(s.proxies, r)
		}
	}

	names = slices.DeleteFunc(names, func(name string) bool { return slices.Contains(proxyRowNames(), name) })
	if len(names) == 0 {
		return s, nil
	}
	return s.withRows(o.file, strings.Join(names, ","))
}

// withRows adds the rows that loadRows returns.
func (s selection) withRows(file, names string) (selection, error) {
	rows, err := loadRows(file, names)
	for _, r := range rows {
		if r.Frameworks {
			s.frameworks = append(s.frameworks, r)
		} else {
			s.servers = append(s.servers, r)
		}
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
	all := needed(slices.Concat(s.servers, s.frameworks))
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
	case len(s.servers)+len(s.frameworks) > 0:
		return "./cmd/..."
	case o.epx == "":
		return "./cmd/epx"
	}
	return ""
}
