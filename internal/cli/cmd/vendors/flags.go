package vendors

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	"os"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/importer"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/preset"
)

func (o *CreateOptions) register(cmd *cobra.Command) {
	o.waiting.Register(cmd)
	f := cmd.Flags()
	f.StringVar(&o.endpoint, "endpoint", "",
		"the vendor's HOST:PORT or `URL`, such as socks5://user:pass@host:port, or env for the URL in "+
			importer.EnvProxy)
	f.StringVar(&o.preset, "preset", "", "`NAME` of the vendor in epx get presets")
	f.StringVar(&o.credentialsFile, "credentials-file", "",
		"`FILE` with user:pass, or - for standard input; overrides "+preset.EnvCredentials)
	f.BoolVar(&o.noAuth, "no-auth", false, "send no credentials, to a vendor that allows your addresses")
	f.Func("ca-file",
		"PEM `FILE` with the CA of a vendor that signs for sites; probes and inspection trust it through this vendor alone",
		o.readCA)
	f.StringVar(&o.rotating.Username, "username-template", "",
		"`TEMPLATE` of the user name, such as {username}[-cc-{country}]-sessid-{id}")
	f.StringVar(&o.rotating.Password, "password-template", "",
		"`TEMPLATE` of the password, such as {password}_session-{id}")
	f.Int32Var(&o.idLength, "id-length", 0, "`NUMBER` of characters of {id}, from 4 to 12 (default 8)")
	f.BoolVar(&o.alphanumeric, "id-letters", false, "use lower-case letters in {id} as well as digits")
	f.Func("ports", "range `FROM-TO` of ports that each keep one exit, in place of {id}", o.setPorts)
	f.DurationVar(&o.maxAge, "max-age", 0,
		"how long the vendor keeps the exit of an ID (default: the preset's, or 10m)")
	f.Func("choice",
		"selector `KEY=VALUES` that fills a placeholder, such as country=de,us or country=*; can be repeated",
		o.addChoice)
	f.Func("exhausted",
		"`RESPONSE` of the vendor when the account has no traffic left or is suspended; can be repeated",
		o.addError(v1alpha1.MeaningExhausted))
	f.Func("no-exit", "`RESPONSE` of the vendor when another ID may work; can be repeated",
		o.addError(v1alpha1.MeaningNoExit))
	f.Func("site-prohibited", "`RESPONSE` of the vendor for a site that it does not allow; can be repeated",
		o.addError(v1alpha1.MeaningSiteProhibited))
	f.Func("request-refused",
		"`RESPONSE` of the vendor for one request that it does not allow; can be repeated",
		o.addError(v1alpha1.MeaningRequestRefused))
	f.Func("account-limited", "`RESPONSE` of the vendor at the account's rate limit; can be repeated",
		o.addError(v1alpha1.MeaningAccountLimited))
	f.Func("site-limited", "`RESPONSE` of the vendor at its limit for one site; can be repeated",
		o.addError(v1alpha1.MeaningSiteLimited))
	f.BoolVar(&o.rotating.FreeErrors, "free-errors", false, "exempt the vendor's own errors from --price-per-request")
	f.DurationVar(&o.responseTimeout, "response-timeout", 0,
		"time for each try with --price-per-request (default: the preset's, or 210s)")
	f.Func("header",
		"`FIELD` that requests through this vendor get, such as 'Zyte-Geolocation: DE'; can be repeated",
		o.addHeader)
	f.Var(&o.attributes, "attr", "further attribute by which crawlers select this vendor; can be repeated")
	f.Int32Var(&o.maxLeases, "max-concurrent-leases", 0,
		"maximum `NUMBER` of concurrent leases on the whole account (default: no limit)")
	o.prices.Register(f)
	f.Var(&o.limit, "budget",
		"stop the vendor's traffic for all principals at this cost or volume, such as 20/day or 50G/month; see epx create budget")
	f.StringVar(&o.probeURL, "probe-url", "",
		"`URL` that health checks fetch through the vendor (default "+v1alpha1.DefaultProbeURL+")")
	f.DurationVar(&o.probeInterval, "probe-interval", 0, "time between health checks (default 5m)")
	f.StringVar(&o.checkURL, "check-url", "",
		"`URL` that returns the caller's address, to check that one ID keeps its exit and two IDs differ")
	f.BoolVar(&o.dryRun, "dry-run", false,
		"print the Proxy and the Budget instead of creating them; epx apply --dry-run checks them")
	f.BoolVar(&o.showSecrets, "show-secrets", false,
		"with --dry-run, also print the Secret, so that the output is a whole file for -f")
	cmd.MarkFlagsMutuallyExclusive("credentials-file", "no-auth")
	cmd.MarkFlagsMutuallyExclusive("check-url", "no-wait")
	_ = cmd.RegisterFlagCompletionFunc("preset", completePresets)
}

// maxSiteCA is the limit of spec.endpoint.siteCA.
const maxSiteCA = 64 << 10

// readCA keeps only the certificates, so that a key in the same file does not reach the Proxy.
func (o *CreateOptions) readCA(path string) error {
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
			certificates = append(certificates,
				pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: block.Bytes})...)
		}
	}

	if len(certificates) == 0 || len(data) > maxSiteCA {
		return errors.New("the file must have PEM certificates and at most 64 KiB")
	}
	o.siteCA = string(certificates)
	return nil
}

func (o *CreateOptions) setPorts(text string) error {
	first, last, _ := strings.Cut(text, "-")
	from, fromErr := strconv.ParseUint(strings.TrimSpace(first), 10, 16)
	to, toErr := strconv.ParseUint(strings.TrimSpace(last), 10, 16)
	if fromErr != nil || toErr != nil {
		return errors.New("use the form FROM-TO, as in 10000-19999")
	}
	o.rotating.Ports = &v1alpha1.PortRange{From: int32(from), To: int32(to)}
	return nil
}

func (o *CreateOptions) addChoice(text string) error {
	key, values, found := strings.Cut(text, "=")
	if !found || strings.Contains(values, "=") {
		return errors.New("use the form KEY=VALUES with one key, as in country=de,us")
	}
	if o.rotating.Choices == nil {
		o.rotating.Choices = map[string]v1alpha1.ChoiceValues{}
	}

	for value := range strings.SplitSeq(values, ",") {
		o.rotating.Choices[key] = append(o.rotating.Choices[key], strings.TrimSpace(value))
	}
	return nil
}

// addError returns a flag that appends a rule. Its value is a status, and then a part of the reason
// phrase or "HEADER: TEXT".
func (o *CreateOptions) addError(meaning v1alpha1.Meaning) func(string) error {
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
		o.rotating.Errors = append(o.rotating.Errors, v1alpha1.VendorError{Match: match, Meaning: meaning})
		return nil
	}
}

func (o *CreateOptions) addHeader(text string) error {
	name, value, _ := strings.Cut(text, ":")
	h := v1alpha1.VendorHeader{Name: strings.TrimSpace(name), Value: strings.TrimSpace(value)}
	if h.Name == "" || h.Value == "" {
		return errors.New("must have the form NAME: VALUE")
	}
	o.rotating.Headers = append(o.rotating.Headers, h)
	return nil
}
