package digitalocean

import (
	"errors"
	"net/http"
	"strings"

	"github.com/digitalocean/godo"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// classes classifies status 422 by its message. DigitalOcean uses that status and one code for quotas, stock-outs and invalid
// input alike. A message that is not listed is permanent.
var classes = []struct {
	phrase string
	class  error
}{
	{"droplet limit", provider.ErrQuotaExceeded},
	{"size is not available", provider.ErrQuotaExceeded},
	{"size is unavailable", provider.ErrQuotaExceeded},
	{"region is not available", provider.ErrQuotaExceeded},
	{"pending event", provider.ErrTransient},
}

func (d *driver) Explain(err error) (code, message string, class error) {
	e, ok := errors.AsType[*godo.ErrorResponse](err)
	if !ok {
		return "", "", nil
	}
	for _, row := range classes {
		if e.Response.StatusCode == http.StatusUnprocessableEntity && strings.Contains(strings.ToLower(e.Message), row.phrase) {
			return "", e.Message, row.class
		}
	}
	return "", e.Message, nil
}
