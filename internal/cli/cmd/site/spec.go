package site

import (
	"errors"
	"reflect"
	"strings"

	"golang.org/x/net/http/httpguts"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmdline"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// site leaves the validation of most values to the API server, whose messages name the field.
func (o *CreateOptions) site() (*v1alpha1.Site, error) {
	if len(validation.IsDNS1123Subdomain(o.name)) > 0 {
		return nil,
			exit.Usagef("NAME must be lowercase letters, digits, hyphens and dots, such as shop or shop.example")
	}
	if o.spec.Mirror && o.spec.Passthrough {
		return nil, exit.Usagef("--mirror cannot be combined with --passthrough, which turns inspection off")
	}

	object := &v1alpha1.Site{Name: o.name, Spec: o.spec}
	expected, err := o.expect.entries()
	if err != nil {
		return nil, err
	}

	object.Spec.Expect = expected
	hosts := o.hosts
	if len(hosts) == 0 && o.spec.HostsWithHeader == nil {
		if !strings.Contains(o.name, ".") {
			return nil, exit.Usagef("--host is required unless NAME is a host name, such as shop.example")
		}
		hosts = []string{o.name}
	}

	for _, given := range hosts {
		host, err := siteHost(strings.TrimSpace(given))
		if err != nil {
			return nil, err
		}
		object.Spec.Hosts = append(object.Spec.Hosts, host)
	}

	if o.given("cooldown") {
		object.Spec.Cooldown = v1alpha1.NewDuration(o.cooldown)
	}
	if o.given("max-tries") {
		object.Spec.MaxTries = &o.maxTries
	}
	if o.noLearning {
		object.Spec.Learning = v1alpha1.LearningDisabled
	}

	if err := checkPlatform(object.Spec); err != nil {
		return nil, err
	}
	return printableSite(object), nil
}

func (o *CreateOptions) setHostsWithHeader(field string) error {
	if o.spec.HostsWithHeader != nil {
		return errors.New("a Site takes one header; create another Site for the second")
	}

	o.spec.HostsWithHeader = parseHeader(field)
	if !httpguts.ValidHeaderFieldName(o.spec.HostsWithHeader.Name) ||
		!httpguts.ValidHeaderFieldValue(o.spec.HostsWithHeader.Contains) {
		return errors.New("it must be the name of a header, or the name, a colon and a part of its value")
	}
	return nil
}

// checkPlatform rejects other settings beside hostsWithHeader, so that --dry-run prints no Site
// that is certain to be rejected.
func checkPlatform(spec v1alpha1.SiteSpec) error {
	if spec.HostsWithHeader == nil ||
		reflect.DeepEqual(spec, v1alpha1.SiteSpec{HostsWithHeader: spec.HostsWithHeader}) {
		return nil
	}
	return exit.Usagef("--hosts-with-header cannot be combined with --host or any other setting; put those in a separate Site, for the hosts by name or for *")
}

func siteHost(given string) (v1alpha1.SiteHost, error) {
	if given == site.AnyHost {
		return site.AnyHost, nil
	}
	host, err := cmdline.CanonicalTarget(given)
	if err != nil || host == "" {
		return "", exit.Usagef("--host must be a host name such as shop.example, which includes its subdomains, an address, or *")
	}
	return v1alpha1.SiteHost(host), nil
}

// printableSite gives s the form that epx apply takes.
func printableSite(s *v1alpha1.Site) *v1alpha1.Site {
	s.SetGroupVersionKind(v1alpha1.GroupVersion().WithKind(v1alpha1.KindSite))
	s.ManagedFields = nil
	return s
}
