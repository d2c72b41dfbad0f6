package console

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"strconv"
	"strings"
	"sync"
	"time"
)

// linkLifetime is how long an unused link works.
const linkLifetime = time.Hour

// Link returns a link that opens the console at base (http://host:port) once, within an hour. Any
// process that knows the console's Options.Key can make one, but it must do so after the console
// was created.
func Link(base string, key []byte) string { return base + "/login?code=" + code(key, time.Now()) }

func code(key []byte, issued time.Time) string {
	stamp := strconv.FormatInt(issued.UnixNano(), 36)
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte("console link " + stamp))
	return stamp + "." + base64.RawURLEncoding.EncodeToString(mac.Sum(nil)[:18])
}

// links accepts each code once.
type links struct {
	key []byte
	// notBefore rejects the links of an earlier process, which alone knew whether they were used.
	notBefore time.Time

	mu   sync.Mutex
	used map[string]bool
}

func (l *links) redeem(given string) bool {
	stamp, _, _ := strings.Cut(given, ".")
	nanos, err := strconv.ParseInt(stamp, 36, 64)
	issued := time.Unix(0, nanos)
	if err != nil || !hmac.Equal([]byte(given), []byte(code(l.key, issued))) ||
		issued.Before(l.notBefore) || time.Since(issued) > linkLifetime {
		return false
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	fresh := !l.used[given]
	l.used[given] = true
	return fresh
}
