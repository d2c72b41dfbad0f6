package digitalocean

import (
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/digitalocean/godo"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// classes classifies status 422 by its message. DigitalOcean uses that status and one code for quotas,
// stock-outs and invalid input alike. A message that is neither listed nor a stock-out is permanent.
var classes = []struct {
	phrase string
	class  error
}{
	{"droplet limit", provider.ErrQuotaExceeded},
	{"pending event", provider.ErrTransient},
}

// stockOuts are the phrases that say that the size cannot be ordered in the region. A new account
// gets the last for larger sizes.
var stockOuts = []string{
	"size is not available", "size is unavailable", "region is not available", "size is currently restricted",
}

func says(err error, phrase string) bool {
	e, ok := errors.AsType[*godo.ErrorResponse](err)
	return ok && e.Response.StatusCode == http.StatusUnprocessableEntity &&
		strings.Contains(strings.ToLower(e.Message), phrase)
}

func soldOut(err error) bool {
	return slices.ContainsFunc(stockOuts, func(phrase string) bool { return says(err, phrase) })
}

func (d *driver) Explain(err error) (code, message string, class error) {
	e, ok := errors.AsType[*godo.ErrorResponse](err)
	if !ok {
		return "", "", nil
	}
	if soldOut(err) {
		return "", e.Message, provider.ErrQuotaExceeded
	}

	for _, row := range classes {
		if says(err, row.phrase) {
			return "", e.Message, row.class
		}
	}
	return "", e.Message, nil
}
