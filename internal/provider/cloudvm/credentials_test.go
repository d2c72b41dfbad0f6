package cloudvm

import (
	"fmt"
	"strings"
	"testing"
)

func TestFormattingHidesCredentials(t *testing.T) {
	c := Credentials{KeyID: "sentinel-id", Secret: "sentinel-secret", Token: "sentinel-token"}
	for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%q"} {
		for _, value := range []any{c, &c, struct{ Field Credentials }{c}} {
			if got := fmt.Sprintf(verb, value); strings.Contains(got, "sentinel") {
				t.Errorf("%s of %T shows the credentials: %s", verb, value, got)
			}
		}
	}
}
