package cli

import (
	"cmp"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	"maps"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/importer"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/preset"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/pricing"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/proxylist"
)

// attributeSource is also set by epx import, so that a crawler selects a vendor in the same way whatever it sells.
const attributeSource = "source"

// vendorFlags are the flags of create vendor.
type vendorFlags struct {
	waiting
	// rotating has the fields that a flag sets directly. They override the preset's.
	rotating                          v1alpha1.Rotating
	preset, endpoint, credentialsFile string
	siteCA                            string
	probeURL, checkURL                string
	attributes                        attributes
	prices                            pricing.Flags
	limit                             pricing.Limit
	maxAge, probeInterval             time.Duration
	idLength, maxLeases               int32
	alphanumeric, noAuth, dryRun      bool
	showSecrets                       bool
	// address is --endpoint as readEndpoint has parsed it. It can have credentials.
	address proxylist.Entry
}

func (v *vendorFlags) register(cmd *cobra.Command) {
	v.waiting.register(cmd)
	f := cmd.Flags()
	f.StringVar(&v.endpoint, "endpoint", "", "the vendor's HOST:PORT or `URL`, such as socks5://user:pass@host:port, or env for the URL in "+importer.EnvProxy)
	f.StringVar(&v.preset, "preset", "", "`NAME` of the vendor in epx get presets")
	f.StringVar(&v.credentialsFile, "credentials-file", "", "`FILE` with user:pass, or - for standard input; overrides "+envVendorCredentials)
	f.BoolVar(&v.noAuth, "no-auth", false, "send no credentials, to a vendor that allows your addresses")
	f.Func("ca-file", "PEM `FILE` with the CA of a vendor that signs for sites; probes and inspection trust it through this vendor alone", v.readCA)
	f.StringVar(&v.rotating.Username, "username-template", "", "`TEMPLATE` of the user name, such as {username}[-cc-{country}]-sessid-{id}")
	f.StringVar(&v.rotating.Password, "password-template", "", "`TEMPLATE` of the password, such as {password}_session-{id}")
	f.Int32Var(&v.idLength, "id-length", 0, "`NUMBER` of characters of {id}, from 4 to 12 (default 8)")
	f.BoolVar(&v.alphanumeric, "id-letters", false, "use lower-case letters in {id} as well as digits")
	f.Func("ports", "range `FROM-TO` of ports that each keep one exit, in place of {id}", v.setPorts)
	f.DurationVar(&v.maxAge, "max-age", 0, "how long the vendor keeps the exit of an ID (default: the preset's, or 10m)")
	f.Func("choice", "selector `KEY=VALUES` that fills a placeholder, such as country=de,us or country=*; can be repeated", v.addChoice)
	f.Func("exhausted", "`RESPONSE` of the vendor when the account has no traffic left; can be repeated", v.addError(v1alpha1.MeaningExhausted))
	f.Func("no-exit", "`RESPONSE` of the vendor when another ID may work; can be repeated", v.addError(v1alpha1.MeaningNoExit))
	f.Func("site-prohibited", "`RESPONSE` of the vendor for a site that it does not allow; can be repeated", v.addError(v1alpha1.MeaningSiteProhibited))
	f.Var(&v.attributes, "attr", "further attribute by which crawlers select this vendor; can be repeated")
	f.Int32Var(&v.maxLeases, "max-concurrent-leases", 0, "maximum `NUMBER` of concurrent leases on the whole account (default: no limit)")
	v.prices.Register(f)
	f.Var(&v.limit, "budget", "stop the vendor's traffic for all principals at this cost or volume, such as 20/day or 50G/month; see epx create budget")
	f.StringVar(&v.probeURL, "probe-url", "", "`URL` that health checks fetch through the vendor (default "+v1alpha1.DefaultProbeURL+")")
	f.DurationVar(&v.probeInterval, "probe-interval", 0, "time between health checks (default 5m)")
	f.StringVar(&v.checkURL, "check-url", "", "`URL` that returns the caller's address, to check that one ID keeps its exit and two IDs differ")
	f.BoolVar(&v.dryRun, "dry-run", false, "print the Proxy and the Budget instead of creating them; epx apply --dry-run checks them")
	f.BoolVar(&v.showSecrets, "show-secrets", false, "with --dry-run, also print the Secret, so that the output is a whole file for -f")
	cmd.MarkFlagsMutuallyExclusive("credentials-file", "no-auth")
	cmd.MarkFlagsMutuallyExclusive("check-url", "no-wait")
	_ = cmd.RegisterFlagCompletionFunc("preset", completePresets)
}

// maxSiteCA is the limit of spec.endpoint.siteCA.
const maxSiteCA = 64 << 10

// readCA keeps only the certificates, so that a key in the same file does not reach the Proxy.
func (v *vendorFlags) readCA(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
	data, err := io.ReadAll(io.LimitReader(file, maxSiteCA+1))
	if err != nil {
		return err
	}
	var certificates []byte
	for block, rest := pem.Decode(data); block != nil; block, rest = pem.Decode(rest) {
		if _, err := x509.ParseCertificate(block.Bytes); err == nil {
			certificates = append(certificates, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: block.Bytes})...)
		}
	}
	if len(certificates) == 0 || len(data) > maxSiteCA {
		return errors.New("the file must have PEM certificates and at most 64 KiB")
	}
	v.siteCA = string(certificates)
	return nil
}

func (v *vendorFlags) setPorts(text string) error {
	first, last, _ := strings.Cut(text, "-")
	from, fromErr := strconv.ParseUint(strings.TrimSpace(first), 10, 16)
	to, toErr := strconv.ParseUint(strings.TrimSpace(last), 10, 16)
	if fromErr != nil || toErr != nil {
		return errors.New("use the form FROM-TO, as in 10000-19999")
	}
	v.rotating.Ports = &v1alpha1.PortRange{From: int32(from), To: int32(to)}
	return nil
}

func (v *vendorFlags) addChoice(text string) error {
	key, values, found := strings.Cut(text, "=")
	if !found || strings.Contains(values, "=") {
		return errors.New("use the form KEY=VALUES with one key, as in country=de,us")
	}
	if v.rotating.Choices == nil {
		v.rotating.Choices = map[string]v1alpha1.ChoiceValues{}
	}
	for value := range strings.SplitSeq(values, ",") {
		v.rotating.Choices[key] = append(v.rotating.Choices[key], strings.TrimSpace(value))
	}
	return nil
}

// addError returns a flag that appends a rule. Its value is a status, and then a part of the reason phrase or "HEADER: TEXT".
func (v *vendorFlags) addError(meaning v1alpha1.Meaning) func(string) error {
	return func(response string) error {
		code, text, _ := strings.Cut(response, " ")
		status, err := strconv.ParseInt(code, 10, 32)
		if err != nil || status < 400 || status > 599 {
			return errors.New("begin with a status from 400 to 599, as in 502, '503 NO_EXIT' or '407 X-Error: traffic limit'")
		}
		match := v1alpha1.VendorMatch{Status: []int32{int32(status)}}
		text = strings.TrimSpace(text)
		if name, contains, found := strings.Cut(text, ":"); found && !strings.Contains(name, " ") {
			match.Header = &v1alpha1.HeaderMatch{Name: name, Contains: strings.TrimSpace(contains)}
		} else {
			match.ReasonContains = text
		}
		v.rotating.Errors = append(v.rotating.Errors, v1alpha1.VendorError{Match: match, Meaning: meaning})
		return nil
	}
}

// proxy leaves the validation of most values to the API server, whose messages name the field.
func (v *vendorFlags) proxy(cmd *cobra.Command, name string) (*v1alpha1.Proxy, error) {
	if len(validation.IsDNS1123Label(name)) > 0 {
		return nil, usagef("NAME must be lowercase letters, digits and hyphens, and begin and end with a letter or digit")
	}
	endpoint, err := v.readEndpoint(cmd)
	if err != nil {
		return nil, err
	}
	if _, set := v.attributes[attributeSource]; set {
		return nil, usagef("--attr cannot set %s, which is NAME", attributeSource)
	}
	spec := v1alpha1.ProxySpec{
		Mode:       v1alpha1.ModeExternal,
		Endpoint:   endpoint,
		Attributes: map[string]v1alpha1.AttributeValue{attributeSource: v1alpha1.AttributeValue(name)},
		Tier:       v.prices.SpecTier(),
		Price:      v.prices.SpecPrice(),
	}
	if spec.Rotating, err = v.rotatingSpec(cmd); err != nil {
		return nil, err
	}
	for key, value := range v.attributes {
		if _, isChoice := spec.Rotating.Choices[key]; isChoice {
			return nil, usagef("--attr cannot set %s, which clients choose; to limit it, use --choice %[1]s=%s", key, value)
		}
		spec.Attributes[key] = v1alpha1.AttributeValue(value)
	}
	if !v.noAuth {
		spec.Auth = &v1alpha1.Auth{SecretRef: v1alpha1.SecretRef{Name: vendorSecretName(name)}}
	}
	if cmd.Flags().Changed("max-concurrent-leases") {
		spec.MaxConcurrentLeases = &v.maxLeases
	}
	spec.HealthCheck = unlessZero(v1alpha1.HealthCheck{URL: v.probeURL, Interval: givenDuration(cmd, "probe-interval", v.probeInterval)})
	return &v1alpha1.Proxy{
		TypeMeta:   metav1.TypeMeta{APIVersion: v1alpha1.GroupVersion().String(), Kind: "Proxy"},
		ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{v1alpha1.LabelVendor: name}},
		Spec:       spec,
	}, nil
}

// readEndpoint parses --endpoint, and keeps its credentials for the Secret.
func (v *vendorFlags) readEndpoint(cmd *cobra.Command) (*v1alpha1.Endpoint, error) {
	e, err := importer.ReadProxyArgument("endpoint", v.endpoint, cmd.ErrOrStderr())
	switch {
	case err != nil:
		return nil, err
	case e.Username != "" && v.noAuth:
		return nil, usagef("--no-auth cannot be combined with credentials in --endpoint")
	case e.Username != "" && cmd.Flags().Changed("credentials-file"):
		return nil, usagef("--credentials-file cannot be combined with credentials in --endpoint")
	}
	v.address = e
	return &v1alpha1.Endpoint{Scheme: cmp.Or(e.Scheme, "http"), Host: e.Host, Port: e.Port, SiteCA: v.siteCA}, nil
}

// rotatingSpec applies the flags to the preset.
func (v *vendorFlags) rotatingSpec(cmd *cobra.Command) (_ *v1alpha1.Rotating, err error) {
	var base preset.Preset
	if cmd.Flags().Changed("preset") {
		if base, err = presetNamed(v.preset); err != nil {
			return nil, usagef("--preset: %w, or describe the vendor with --username-template", err)
		}
	}
	r := base.Spec(givenDuration(cmd, "max-age", v.maxAge))
	r.Username = cmp.Or(v.rotating.Username, r.Username)
	r.Password = cmp.Or(v.rotating.Password, r.Password)
	r.Ports = v.rotating.Ports
	r.Errors = slices.Concat(v.rotating.Errors, r.Errors)
	choices := map[string]v1alpha1.ChoiceValues{}
	for key, values := range r.Choices {
		// A template from a flag need not use the preset's choices.
		if strings.Contains(r.Username+r.Password, "{"+key) {
			choices[key] = values
		}
	}
	maps.Copy(choices, v.rotating.Choices)
	r.Choices = choices
	var id v1alpha1.RotatingID
	if cmd.Flags().Changed("id-length") {
		id.Length = &v.idLength
	}
	if v.alphanumeric {
		id.Alphabet = v1alpha1.AlphabetAlphanumeric
	}
	r.ID = cmp.Or(unlessZero(id), r.ID)
	if err := v.checkPlaceholders(r); err != nil {
		return nil, err
	}
	if err := v.limits().Check(r); err != nil {
		return nil, usagef("%w", err)
	}
	return r, nil
}

// check returns --check-url, or nil without it.
func (v *vendorFlags) check(cmd *cobra.Command) (*url.URL, error) {
	if !cmd.Flags().Changed("check-url") {
		return nil, nil
	}
	u, err := url.Parse(v.checkURL)
	if err != nil || u.Hostname() == "" || u.Scheme != "http" && u.Scheme != "https" {
		return nil, usagef("--check-url must begin with http:// or https://")
	}
	return u, nil
}

// givenDuration returns nil unless the flag was set.
func givenDuration(cmd *cobra.Command, flag string, value time.Duration) *v1alpha1.Duration {
	if !cmd.Flags().Changed(flag) {
		return nil
	}
	return v1alpha1.NewDuration(value)
}
