package proxyspec

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// QuoteRefusal returns the words with which an error response of p explains itself, for a vendor
// without a matching ErrorRule. They are an unusual reason phrase and one header field whose name
// says error or reason. The result is empty if the response has neither. Like VendorError.Reason,
// it is bounded, printable ASCII, and has neither the credentials of p nor any of secrets.
func (p *Proxy) QuoteRefusal(response *message.Head, secrets ...string) string {
	var quotes []string
	if isUnusual(response.Reason, response.Status) {
		quotes = append(quotes, p.quote(response.Reason, secrets...))
	}
	if field := errorField(response); field != nil {
		quotes = append(quotes, p.quote(field.Name+": "+field.Value, secrets...))
	}
	return strings.Join(quotes, " and ")
}

// isUnusual reports whether a reason phrase says more than the standard one of its status.
func isUnusual(phrase string, status int) bool {
	return !strings.Contains(lettersAndDigits(http.StatusText(status)), lettersAndDigits(phrase))
}

// errorField returns nil if no field explains the error. Of several it takes the longest, because
// some vendors send both a code and a sentence.
func errorField(response *message.Head) *message.Field {
	fields := slices.DeleteFunc(slices.Clone(response.Fields), func(f message.Field) bool {
		return f.Value == "" || !namesError(f.Name)
	})
	if len(fields) == 0 {
		return nil
	}
	return new(slices.MaxFunc(fields, func(a, b message.Field) int {
		return cmp.Or(cmp.Compare(len(a.Value), len(b.Value)), cmp.Compare(a.Name, b.Name))
	}))
}

// namesError takes "err" only as a whole word, because Referrer-Policy has those letters too.
func namesError(name string) bool {
	name = strings.ToLower(name)
	return strings.Contains(name, "error") || strings.Contains(name, "reason") ||
		slices.Contains(strings.Split(name, "-"), "err")
}
