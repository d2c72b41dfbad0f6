package vendors

import (
	"cmp"
	"maps"
	"net/url"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/objects"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/importer"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/preset"
)

// attributeSource is also set by epx import, so that a crawler selects a vendor in the same way
// whatever it sells.
const attributeSource = "source"

// proxy leaves the tier and the price to setPrices, and the validation of most values to the API
// server, whose messages name the field.
func (o *CreateOptions) proxy(name string) (*v1alpha1.Proxy, error) {
	if len(validation.IsDNS1123Label(name)) > 0 {
		return nil,
			exit.Usagef("NAME must be lowercase letters, digits and hyphens, and begin and end with a letter or digit")
	}

	endpoint, err := o.readEndpoint()
	if err != nil {
		return nil, err
	}
	if _, set := o.attributes[attributeSource]; set {
		return nil, exit.Usagef("--attr cannot set %s, which is NAME", attributeSource)
	}

	spec := v1alpha1.ProxySpec{
		Mode:       v1alpha1.ModeExternal,
		Endpoint:   endpoint,
		Attributes: map[string]v1alpha1.AttributeValue{attributeSource: v1alpha1.AttributeValue(name)},
	}
	if spec.Rotating, err = o.rotatingSpec(); err != nil {
		return nil, err
	}

	for key, value := range o.attributes {
		if _, isChoice := spec.Rotating.Choices[key]; isChoice {
			return nil, exit.Usagef("--attr cannot set %s, which clients choose; to limit it, use --choice %[1]s=%s",
				key, value)
		}
		spec.Attributes[key] = v1alpha1.AttributeValue(value)
	}

	if !o.noAuth {
		spec.Auth = &v1alpha1.Auth{SecretRef: v1alpha1.SecretRef{Name: vendorSecretName(name)}}
	}
	if o.given("max-concurrent-leases") {
		spec.MaxConcurrentLeases = &o.maxLeases
	}
	spec.HealthCheck = objects.UnlessZero(v1alpha1.HealthCheck{
		URL:      o.probeURL,
		Interval: o.given.Duration("probe-interval", o.probeInterval),
	})

	return &v1alpha1.Proxy{
		APIVersion: v1alpha1.GroupVersion().String(), Kind: "Proxy",
		Name: name, Labels: map[string]string{v1alpha1.LabelVendor: name},
		Spec: spec,
	}, nil
}

// readEndpoint parses --endpoint, and keeps its credentials for the Secret.
func (o *CreateOptions) readEndpoint() (*v1alpha1.Endpoint, error) {
	e, err := importer.ReadProxyArgument("endpoint", o.endpoint, o.Notes)
	switch {
	case err != nil:
		return nil, err
	case e.Username != "" && o.noAuth:
		return nil, exit.Usagef("--no-auth cannot be combined with credentials in --endpoint")
	case e.Username != "" && o.given("credentials-file"):
		return nil, exit.Usagef("--credentials-file cannot be combined with credentials in --endpoint")
	}

	o.address = e
	return &v1alpha1.Endpoint{Scheme: cmp.Or(e.Scheme, "http"), Host: e.Host, Port: e.Port, SiteCA: o.siteCA}, nil
}

// rotatingSpec applies the flags to the preset.
func (o *CreateOptions) rotatingSpec() (_ *v1alpha1.Rotating, err error) {
	var base preset.Preset
	if o.given("preset") {
		if base, err = presetNamed(o.preset); err != nil {
			return nil, exit.Usagef("--preset: %w, or describe the vendor with --username-template", err)
		}
		warnIfDeprecated(o.Notes, base)
	}

	r := base.Spec(o.given.Duration("max-age", o.maxAge))
	r.Username = cmp.Or(o.rotating.Username, r.Username)
	r.Password = cmp.Or(o.rotating.Password, r.Password)
	r.Ports = o.rotating.Ports
	r.Errors = slices.Concat(o.rotating.Errors, r.Errors)
	if o.given("free-errors") {
		r.FreeErrors = o.rotating.FreeErrors
	}

	r.ResponseTimeout = cmp.Or(o.given.Duration("response-timeout", o.responseTimeout), r.ResponseTimeout)
	for _, given := range o.rotating.Headers {
		r.Headers = slices.DeleteFunc(r.Headers, func(h v1alpha1.VendorHeader) bool {
			return strings.EqualFold(h.Name, given.Name)
		})
		r.Headers = append(r.Headers, given)
	}

	choices := map[string]v1alpha1.ChoiceValues{}
	for key, values := range r.Choices {
		// A template from a flag need not use the preset's choices.
		if strings.Contains(r.Username+r.Password, "{"+key) {
			choices[key] = values
		}
	}

	maps.Copy(choices, o.rotating.Choices)
	r.Choices = choices
	var id v1alpha1.RotatingID
	if o.given("id-length") {
		id.Length = &o.idLength
	}
	if o.alphanumeric {
		id.Alphabet = v1alpha1.AlphabetAlphanumeric
	}

	r.ID = cmp.Or(objects.UnlessZero(id), r.ID)
	if err := o.checkPlaceholders(r); err != nil {
		return nil, err
	}
	if err := o.limits().Check(r); err != nil {
		return nil, exit.Usagef("%w", err)
	}
	return r, nil
}

// check returns --check-url, or nil without it.
func (o *CreateOptions) check() (*url.URL, error) {
	if !o.given("check-url") {
		return nil, nil
	}

	u, err := url.Parse(o.checkURL)
	if err != nil || u.Hostname() == "" || u.Scheme != "http" && u.Scheme != "https" {
		return nil, exit.Usagef("--check-url must begin with http:// or https://")
	}
	return u, nil
}
