package main

import (
	"context"
	"encoding/json"
	"net/netip"
	"os"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/epxup"
	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

// system is a running epx up.
type system struct {
	*epxup.System
	// second is set by startSecondGateway.
	second *gateway
}

// startSystem passes flags to epx up, and prepares the crawls.
func startSystem(ctx context.Context, sandbox *harness.Sandbox, crawls []*crawl, flags ...string) (*system, error) {
	s := &system{System: epxup.New(sandbox)}
	exits := map[string]netip.Prefix{}
	var certificates []byte
	for _, c := range crawls {
		exits[c.object()] = c.addresses
		certificates = append(certificates, c.certificates()...)
	}

	sandbox.OnClose(func() error { return s.Destroy(context.WithoutCancel(ctx)) })
	if err := s.Start(ctx, exits, certificates, flags...); err != nil {
		return nil, err
	}
	return s, harness.Each(ctx, len(crawls), len(crawls), func(i int) error { return crawls[i].prepare(ctx, s) })
}

func (s *system) apply(ctx context.Context, name, manifest string) error {
	file := s.Sandbox.File(name + ".yaml")
	if err := os.WriteFile(file, []byte(manifest), 0o600); err != nil {
		return err
	}
	_, err := s.Epx(ctx, "apply", "-f", file)
	return err
}

func (s *system) cooldowns(ctx context.Context, host string) (int, error) {
	out, err := s.Epx(ctx, "get", "cooldowns", "--target", host, "-o", "json")
	if err != nil {
		return 0, err
	}
	var all []map[string]string
	err = json.Unmarshal([]byte(out), &all)
	isPauseOrRefusal := func(item map[string]string) bool { return item["until"] == "" }
	return len(slices.DeleteFunc(all, isPauseOrRefusal)), err
}

// createdIn counts the Proxies that a pool has ever created.
func (s *system) createdIn(pool string) (int, error) {
	members, err := s.Members(pool)
	return len(members), err
}
