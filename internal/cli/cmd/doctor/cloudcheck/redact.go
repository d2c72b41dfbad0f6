package cloudcheck

import (
	"net/netip"
	"regexp"
	"strings"
)

// identifying lists what can identify a user by its form, in the order of replacement. The operator
// has already removed secrets.
var identifying = []struct {
	pattern *regexp.Regexp
	with    string
}{
	{regexp.MustCompile(`\bhttps?://[^\s"']*[^\s"':;,.)]`), "<url>"},
	{regexp.MustCompile(`\barn:[^\s"']+`), "<arn>"},
	{regexp.MustCompile(`[\w.+-]+@[\w-]+(\.[\w-]+)+`), "<email>"},
	{regexp.MustCompile(`\b(subnet|sg|vpc|vol|eni|snap|i)-[0-9a-f]{8,17}\b`), "$1-<id>"},
	{regexp.MustCompile(`\b(\d{1,3}\.){3}\d{1,3}\b`), "<address>"},
	{regexp.MustCompile(`\b(\d{10,}|[0-9a-f]{32,})\b|\b[0-9a-f]{8}…`), "<id>"},
	{regexp.MustCompile(`\b(lookup|valid for|, not) [\w*-]+(\.[\w-]+)+(, [\w*-]+(\.[\w-]+)+)*`), "$1 <host>"},
}

var (
	// A path can contain blanks, so it ends only at the next part of the message.
	path      = regexp.MustCompile(`(^|[\s"'(=])(/|[A-Z]:\\)[^\s\d][^:;,"']*`)
	maybeIPv6 = regexp.MustCompile(`[0-9A-Fa-f]*:[0-9A-Fa-f:]*:[0-9A-Fa-f]*`)
	project   = regexp.MustCompile(`\bprojects/[^/\s"']+`)
)

// redact removes what identifies the user. account is the name of the cloud account or project.
func (r *Report) redact(account string) {
	for _, f := range r.findings() {
		f.Message = redacted(f.Message, account)
	}
	for i := range r.Placements {
		r.Placements[i].Image = redacted(r.Placements[i].Image, account)
	}
}

func redacted(text, account string) string {
	for _, rule := range identifying {
		text = rule.pattern.ReplaceAllString(text, rule.with)
	}
	text = path.ReplaceAllStringFunc(text, func(found string) string {
		if strings.HasPrefix(found, " /var/log/cloud-init") { // It is on the VM.
			return found
		}
		return path.ReplaceAllString(found, "$1<path>")
	})
	text = maybeIPv6.ReplaceAllStringFunc(text, func(found string) string {
		for _, address := range []string{found, strings.TrimSuffix(found, ":")} {
			if _, err := netip.ParseAddr(address); err == nil {
				return "<address>" + found[len(address):]
			}
		}
		return found
	})
	text = project.ReplaceAllStringFunc(text, func(found string) string {
		if found == "projects/ubuntu-os-cloud" || found == "projects/debian-cloud" {
			return found
		}
		return "projects/<account>"
	})
	if account == "" {
		return text
	}

	// Quoting makes every valid string a valid pattern.
	return regexp.MustCompile(`\b`+regexp.QuoteMeta(strings.ToValidUTF8(account, ""))+
		`\b`).ReplaceAllLiteralString(text,
		"<account>")
}
