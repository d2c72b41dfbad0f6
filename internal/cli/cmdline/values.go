package cmdline

import (
	"fmt"
	"io"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// ErrSessionID is the error for an invalid --session.
var ErrSessionID = exit.Usagef("--session must be 1 to 64 letters, digits and characters of ._~-")

// CanonicalTarget returns the host of --target, or "" without one. It also takes a URL, which is
// what people have at hand.
func CanonicalTarget(target string) (string, error) {
	if target == "" {
		return "", nil
	}
	if u, err := url.Parse(target); err == nil && u.Host != "" {
		target = u.Hostname()
	}

	host, err := client.CanonicalTarget(target)
	if err != nil {
		return "", exit.Usagef("--target must be a host name, such as shop.example")
	}
	return host, nil
}

// PastTime reads an age, a date or a time.
func PastTime(flag, text string, now time.Time) (time.Time, error) {
	number, inDays := strings.CutSuffix(text, "d")
	if days, err := strconv.ParseUint(number, 10, 16); inDays && err == nil {
		return now.UTC().AddDate(0, 0, -int(days)), nil
	}
	if age, err := time.ParseDuration(text); err == nil && age >= 0 {
		return now.Add(-age), nil
	}

	for _, layout := range []string{time.DateOnly, time.RFC3339} {
		if t, err := time.Parse(layout, text); err == nil {
			return t, nil
		}
	}
	return time.Time{},
		exit.Usagef("%s must be an age such as 12h or 7d, a date such as 2030-01-31, or a time such as 2030-01-31T15:00:00Z", flag)
}

// ReadFile reads a file of at most limit bytes, or stdin for "-".
func ReadFile(stdin io.Reader, path string, limit int64) ([]byte, error) {
	from := stdin
	if path != "-" {
		f, err := os.Open(path)
		if err != nil {
			return nil, err
		}
		defer f.Close() //nolint:errcheck // only read
		from = f
	}

	data, err := io.ReadAll(io.LimitReader(from, limit+1))
	if err == nil && int64(len(data)) > limit {
		err = fmt.Errorf("the file is larger than %d KiB", limit>>10)
	}
	return data, err
}
