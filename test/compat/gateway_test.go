package compat

import (
	"bytes"
	"encoding"
	"fmt"
	"io"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	sites "github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/egressgateway"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/losses"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/runs"
)

func gatewayFlags(*testing.T) []string {
	var help bytes.Buffer
	egressgateway.Run([]string{"--help"}, &help, io.Discard)
	return flagsIn(help.String())
}

// gatewayNames lists the names in the gateway's reference pages. Their table of metrics is
// generated. The other tables are not, so a key, code or header counts only if the source has it
// too. The gateway's own tests check what each name does.
func gatewayNames(t *testing.T) (out []string) {
	const reference = "docs/reference/gateway/*.md"
	code := source(t, "internal/dataplane") + source(t, "internal/crawl/message") + source(t, "internal/crawl/gatewayapi")
	add := func(kind, name string) {
		// A struct tag does not count.
		if regexp.MustCompile(`[^:]"` + regexp.QuoteMeta(name) + `[":]`).MatchString(code) {
			out = append(out, kind+" "+name)
		}
	}

	for _, m := range matches(t, reference, "(?m)^\\| (?:Any other key, or )?`([a-z]+\\.?)(?:KEY)?` \\|") {
		add("user name key", m[1])
	}
	for _, m := range matches(t, reference, "`(inspect|mirror|cache|pin/|run/)(?:NAMESPACE/NAME|ID)?`") {
		add("user name word", m[1])
	}

	for _, row := range matches(t, reference, `(?m)^\| ([0-9, ]+) \|([^|]+)\|`) {
		for status := range strings.SplitSeq(row[1], ", ") {
			for _, name := range regexp.MustCompile(`\w+`).FindAllString(row[2], -1) {
				add("response "+status, name)
			}
		}
	}

	for _, m := range matches(t, reference, "`([A-Z][a-z]*(?:-[A-Z][a-z]+)+)`") {
		add("header", m[1])
	}

	for _, m := range matches(t, reference, "(?m)^\\| `(egress_gateway_\\w+)` \\|") {
		out = append(out, "metric "+m[1])
	}
	return out
}

// gatewayProtocol lists what a gateway and an operator of different releases must agree on.
func gatewayProtocol(t *testing.T) (out []string) {
	for name, message := range map[string]any{
		"update": gatewayapi.Update{}, "lease request": gatewayapi.LeaseRequest{}, "lease response": gatewayapi.LeaseResponse{},
		"report": gatewayapi.Report{}, "report response": gatewayapi.ReportResponse{},
		"sign request": gatewayapi.SignRequest{}, "sign response": gatewayapi.SignResponse{},
		"pace request": gatewayapi.PaceRequest{}, "pace response": gatewayapi.PaceResponse{}, "recent response": gatewayapi.RecentResponse{},
		"run message": runs.Message{},
	} {
		out = append(out, encoded(name+" ", reflect.TypeOf(message))...)
	}

	for _, value := range []any{
		gatewayapi.WatchPath, gatewayapi.LeasePath, gatewayapi.ReportPath, gatewayapi.Heartbeat, gatewayapi.Other,
		gatewayapi.NothingMatches, gatewayapi.NothingFree, gatewayapi.SessionMismatch, gatewayapi.SessionLost, gatewayapi.Overloaded,
		gatewayapi.SignPath, gatewayapi.PacePath, gatewayapi.RecentPath, gatewayapi.PoolGroup, gatewayapi.CheckHost, gatewayapi.CappedValidity,
		gatewayapi.OK, gatewayapi.Banned, gatewayapi.RateLimited, gatewayapi.Relayed, gatewayapi.Failed,
		budget.Day, budget.Month, budget.Cost, budget.Bytes, sites.AnyHost, proxyspec.Exhausted, proxyspec.NoExit, proxyspec.SiteProhibited,
		gatewayapi.HostsParameter, gatewayapi.PerRequestParameter, gatewayapi.SiteFieldParameter, gatewayapi.ForPause, gatewayapi.ForExit, gatewayapi.ForBudget, gatewayapi.ForOperator,
		gatewayapi.Down, gatewayapi.Failing, gatewayapi.Testing, gatewayapi.Recovered, gatewayapi.Limits, gatewayapi.Bans, gatewayapi.Firewalls,
		gatewayapi.Forbids, gatewayapi.Errs, gatewayapi.RejectsClient,
		gatewayapi.NeverServed, gatewayapi.ClientsLeave, gatewayapi.UnknownPage, gatewayapi.RuleMatchesAll,
		gatewayapi.Slow, gatewayapi.Flaky, gatewayapi.Forging, gatewayapi.Rotating, gatewayapi.SecondTry, gatewayapi.ResumedTry,
		gatewayapi.CodeClientLeft, gatewayapi.CodeIncomplete, gatewayapi.CodeOvertaken,
		gatewayapi.NeedsSession, gatewayapi.SplitLogin, gatewayapi.ExitServed, gatewayapi.ExitBanned,
		gatewayapi.MovedBroken, gatewayapi.MovedGone, gatewayapi.MovedDraining, gatewayapi.MovedExpired,
		gatewayapi.MovedRejected, gatewayapi.MovedCooldown, gatewayapi.MovedBudget, gatewayapi.MovedOther, gatewayapi.SharedLimit,
		gatewayapi.NoControl, gatewayapi.ExitRejected, gatewayapi.ExitTried, sites.Shopify,
		gatewayapi.RejectsCA, gatewayapi.VendorLimit, gatewayapi.VendorError, gatewayapi.NoResponse,
		proxyspec.AccountLimited, proxyspec.SiteLimited, proxyspec.RequestRefused,
	} {
		out = append(out, fmt.Sprint("constant ", value))
	}

	for name, number := range map[string]sites.Outcome{
		"Normal": sites.Normal, "Limited": sites.Limited, "Refused": sites.Refused, "Failed": sites.Failed,
		"Unreachable": sites.Unreachable, "Unwelcome": sites.Unwelcome,
	} {
		out = append(out, fmt.Sprintf("outcome of a sign %s=%d", name, number))
	}

	for _, key := range []string{
		sites.CrawlDelayKey("HOST"), sites.SectionKey("HOST", "/SECTION"),
		sites.OwnerKey("SITE", "OWNER"), sites.PlatformKey("PLATFORM", "PRINCIPAL"),
		sites.LoginKey("SITE", "PRINCIPAL", 0xabc),
	} {
		out = append(out, "key in place of a Site's "+key)
	}

	// The constants for the meaning of a SiteFact are not exported, so they are read from the source.
	for _, table := range matches(t, "internal/dataplane/gateway/blocks/*.go", `(?s)\nvar sharedFacts = (.*?)\n}`) {
		for _, m := range regexp.MustCompile(`"(\w+)"`).FindAllStringSubmatch(table[1], -1) {
			out = append(out, "meaning of a fact "+m[1])
		}
	}

	for _, field := range sites.NewerFields() {
		out = append(out, "announced field of a Site "+field)
	}
	return append(out, runProtocol()...)
}

// runProtocol lists the constants that epx run and a shared gateway of another release must agree on.
func runProtocol() (out []string) {
	for _, value := range []any{
		runs.FollowWord, runs.MemberWord, runs.StreamPath, runs.StopPath, runs.EndPath,
		runs.CodeSeveralGateways, losses.Call, losses.Subresource,
	} {
		out = append(out, fmt.Sprint("constant of a run ", value))
	}

	// A message has the counts of the events in an array, so each event must keep its position.
	for name, position := range map[string]forwardproxy.Event{
		"SentNoCredentials":    forwardproxy.SentNoCredentials,
		"SentWrongCredentials": forwardproxy.SentWrongCredentials,
		"Authenticated":        forwardproxy.Authenticated,
		"OpenedOpaqueTunnel":   forwardproxy.OpenedOpaqueTunnel,
		"LeftAfterCertificate": forwardproxy.LeftAfterCertificate,
		"AcceptedCertificate":  forwardproxy.AcceptedCertificate,
		"BeganRequest":         forwardproxy.BeganRequest,
		"GotPage":              forwardproxy.GotPage,
		"GotError":             forwardproxy.GotError,
		"MetConnectionLimit":   forwardproxy.MetConnectionLimit,
		"FoundUnavailable":     forwardproxy.FoundUnavailable,
	} {
		out = append(out, fmt.Sprintf("event of a run %s=%d", name, position))
	}
	return out
}

// encoded lists the JSON fields of a type, with their kinds.
func encoded(path string, typ reflect.Type) (out []string) {
	if typ.Implements(reflect.TypeFor[encoding.TextMarshaler]()) {
		return []string{path + " string"}
	}
	switch typ.Kind() {
	case reflect.Pointer:
		return encoded(path, typ.Elem())
	case reflect.Slice, reflect.Array:
		return encoded(path+"[]", typ.Elem())
	case reflect.Map:
		return encoded(path+".*", typ.Elem())
	case reflect.Struct:
		for field := range typ.Fields() {
			name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
			if name == "-" || !field.IsExported() && !field.Anonymous {
				continue
			}
			if name != "" {
				name = "." + name
			}
			out = append(out, encoded(path+name, field.Type)...)
		}
		return out
	default:
		return []string{path + " " + typ.Kind().String()}
	}
}
