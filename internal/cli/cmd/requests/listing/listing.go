// Package listing prints recent requests with their tries, as text or as a stream of JSON or YAML.
package listing

import (
	"encoding/json"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"sigs.k8s.io/yaml"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const (
	requestRow = "%-8s  %-16s %6s %6s  %s\n"
	// requestWidth is where the details of a request wrap. Its URL stays on one line, so that it
	// can be searched for and copied.
	requestWidth = 80
)

// Printer prints requests in batches, and says on notes when some may be missing.
type Printer struct {
	w, notes io.Writer
	format   output.Format
	zone     *time.Location
	// day is the date of the previous request, and at first today's.
	day    string
	headed bool
	// trouble is the last note, or empty if all gateways respond.
	trouble string
}

// NewPrinter returns a Printer that shows times in the zone of now, and dates only for other days.
func NewPrinter(w, notes io.Writer, format output.Format, now time.Time) *Printer {
	return &Printer{w: w, notes: notes, format: format, zone: now.Location(), day: now.Format(time.DateOnly)}
}

// NoteGateways says when gateways are missing from a page, and when they are back.
func (p *Printer) NoteGateways(page *client.RecentRequests) {
	switch {
	case page.Gateways == 0:
		p.note("No gateway is connected to the operator.", "")
	case page.SilentGateways > 0:
		p.note(fmt.Sprintf("No response from %d of %s, which may be busy.",
			page.SilentGateways, output.Counted(page.Gateways, "gateway", "gateways")), "")
	case p.trouble != "":
		fmt.Fprintln(p.notes, "All connected gateways respond again.")
		p.trouble = ""
	}
}

// NoteOutage says once that the operator is not available.
func (p *Printer) NoteOutage(err error) {
	p.note("The operator is not available; retrying.", " The error was: "+output.Printable(err.Error(), ""))
}

// note prints each trouble once while it lasts.
func (p *Printer) note(trouble, detail string) {
	if trouble != p.trouble {
		fmt.Fprintln(p.notes, trouble+detail)
	}
	p.trouble = trouble
}

// Stream prints requests in a form to which more can be appended.
func (p *Printer) Stream(requests []client.RecentRequest) error {
	var b strings.Builder
	for _, r := range requests {
		switch p.format {
		case output.JSON:
			e := json.NewEncoder(&b)
			e.SetEscapeHTML(false)
			if err := e.Encode(r); err != nil {
				return err
			}
		case output.YAML:
			data, err := yaml.Marshal(r)
			if err != nil {
				return err
			}
			b.WriteString("---\n" + string(data))
		default:
			p.describe(&b, r)
		}
	}

	_, err := io.WriteString(p.w, b.String())
	return err
}

// Text returns the lines of requests. Only the first batch has a header.
func (p *Printer) Text(requests []client.RecentRequest) string {
	var b strings.Builder
	for _, r := range requests {
		p.describe(&b, r)
	}
	return b.String()
}

func (p *Printer) describe(b *strings.Builder, r client.RecentRequest) {
	if !p.headed {
		fmt.Fprintf(b, requestRow, "TIME", "RESULT", "WAIT", "FETCH", "REQUEST")
		p.headed = true
	}

	r = diagnosis.MarkForbidden(r)
	ended := r.Time.In(p.zone)
	if day := ended.Format(time.DateOnly); day != p.day {
		fmt.Fprintln(b, day)
		p.day = day
	}

	fmt.Fprintf(b, requestRow, ended.Format(time.TimeOnly), output.Printable(resultText(r.RequestEnding), ""),
		tookText(r.WaitMillis), tookText(r.DurationMillis-r.WaitMillis), r.Method+" "+r.Host+r.Path)
	writePhrases(b, "  ", requestPhrases(r))
	for i, try := range r.Tries {
		writePhrases(b, fmt.Sprintf("  %d. ", r.OmittedTries+i+1), tryPhrases(try, &r))
	}
	writePhrases(b, "  ", endingPhrases(r))
}

// endingPhrases names the rules that have given a request up.
func endingPhrases(r client.RecentRequest) []string {
	switch {
	case r.StopRule == "":
		return nil
	case r.ExitRule == "":
		return []string{"ended by " + r.StopRule}
	}
	return []string{"ended by " + r.StopRule, "after " + r.ExitRule}
}

// requestPhrases leaves out what the last try says too.
func requestPhrases(r client.RecentRequest) (phrases []string) {
	if r.Principal != "default" {
		phrases = append(phrases, "principal "+r.Principal)
	}
	if r.Session != "" {
		phrases = append(phrases, "session "+r.Session)
	}
	if r.Moved != "" {
		phrases = append(phrases, diagnosis.Move(r.Moved))
	}
	if n := len(r.Tries); n == 0 || r.Tries[n-1].Rule != r.Rule || r.Tries[n-1].Error != r.Error {
		phrases = append(phrases, causePhrases(r.RequestEnding)...)
	}
	if r.OmittedTries > 0 {
		phrases = append(phrases, output.Counted(r.OmittedTries, "earlier try", "earlier tries")+" not kept")
	}
	return phrases
}

// proxyName names a listed proxy by its address. It adds the name if another proxy of the request
// has that address too.
func proxyName(t client.RecentTry, all []client.RecentTry) string {
	switch {
	case t.Address == "":
		return t.Proxy
	case slices.ContainsFunc(all, func(other client.RecentTry) bool {
		return other.Address == t.Address && other.Proxy != t.Proxy
	}):
		return t.Address + " (" + t.Proxy + ")"
	}
	return t.Address
}

func tryPhrases(t client.RecentTry, r *client.RecentRequest) []string {
	exit := proxyName(t, r.Tries)
	if t.Exit != "" {
		exit += " exit " + t.Exit
	}
	if t.Tier > 0 {
		exit += fmt.Sprintf(" (tier %d)", t.Tier)
	}

	phrases := append([]string{exit + ": " + resultText(t.RequestEnding)}, causePhrases(t.RequestEnding)...)
	if t.Kind != "" {
		phrases = append(phrases, diagnosis.TryKind(t.Kind))
	}
	if text := verdictText(t, r); text != "" {
		phrases = append(phrases, text)
	}
	return phrases
}

// verdictText claims no more than r shows. The gateway also blames the URL or chance without a test,
// such as at a site that has served no page yet.
func verdictText(t client.RecentTry, r *client.RecentRequest) string {
	const ok = string(gatewayapi.OK)
	passedTest := slices.ContainsFunc(r.OwnRequests, func(own client.OwnRequest) bool {
		return own.Proxy == t.Proxy && own.Result == ok
	})

	switch {
	case t.Verdict == "occasional" && passedTest:
		return "the exit works for a test request, so the URL or chance is to blame"
	case t.Verdict == diagnosis.Forbidden && r.Result == ok:
		return "the site blocks this URL for this exit"
	}
	return verdictTexts[t.Verdict]
}

var verdictTexts = map[string]string{
	"refused":     "the site blocks this exit",
	"forbidden":   "the site forbids this URL",
	"paused":      "the exit is in cooldown until a test request works",
	"occasional":  "the URL or chance may be the cause",
	"old_cookies": "the site probably ties the cookies to an earlier exit",
	"unknown":     "the cause is unknown",
}

func causePhrases(e client.RequestEnding) (phrases []string) {
	if text := diagnosis.Interruption(e.Error); text != "" {
		phrases = append(phrases, text+" ("+e.Error+")")
	} else if e.Error != "" {
		phrases = append(phrases, "error "+e.Error)
	}

	if e.Rule != "" {
		phrases = append(phrases, "rule "+e.Rule)
	}
	return phrases
}

func resultText(e client.RequestEnding) string {
	if e.Error == gatewayapi.CodeOvertaken { // The API lists the try as failed, but nothing has gone wrong.
		return "canceled"
	}
	if e.Status == 0 {
		return e.Result
	}
	return e.Result + " " + strconv.Itoa(e.Status)
}

func tookText(millis int64) string {
	switch {
	case millis < 1000:
		return fmt.Sprintf("%dms", millis)
	case millis < 1000_000:
		return fmt.Sprintf("%.1fs", float64(millis)/1000)
	}
	return fmt.Sprintf("%dm", millis/60_000)
}

// writePhrases joins phrases with commas, and wraps between them.
func writePhrases(b *strings.Builder, lead string, phrases []string) {
	if len(phrases) == 0 {
		return
	}

	line := lead + output.Printable(phrases[0], "")
	for _, phrase := range phrases[1:] {
		phrase = output.Printable(phrase, "")
		if len(line+", "+phrase) < requestWidth {
			line += ", " + phrase
			continue
		}
		b.WriteString(line + ",\n")
		line = strings.Repeat(" ", len(lead)) + phrase
	}
	b.WriteString(line + "\n")
}

// Escape percent-encodes what a client could use to control the terminal. JSON would let some of
// those characters through.
func Escape(requests []client.RecentRequest) []client.RecentRequest {
	escaped := make([]client.RecentRequest, len(requests))
	for i, r := range requests {
		r.Method = percentEncoded(r.Method)
		r.Host = percentEncoded(r.Host)
		r.Path = percentEncoded(r.Path)
		escaped[i] = r
	}
	return escaped
}

func percentEncoded(text string) string {
	var b strings.Builder
	for _, r := range text {
		if unicode.IsPrint(r) {
			b.WriteRune(r)
		} else {
			b.WriteString(url.PathEscape(string(r)))
		}
	}
	return b.String()
}
