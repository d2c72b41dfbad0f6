package server

import (
	"net/http"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func TestStatus_OnlyAnObserverLearnsWhyAKindCannotBeRead(t *testing.T) {
	secrets := client.UnreadableKind{
		Kind: "Secret", Since: epoch, Effect: "nothing is delivered", Error: "cannot decrypt other/name",
	}
	f := newFixture(t, func(o *Options) {
		o.Tokens = tokens{"team": {Name: "team"}, "observer": {Name: "observer", Observer: true}}
		o.Unreadable = func() []client.UnreadableKind { return []client.UnreadableKind{secrets} }
	})

	for token, wantError := range map[string]string{"team": "", "observer": secrets.Error} {
		var got statusView
		f.as(t, token, http.MethodGet, "/v1/status").into(t, &got)
		if len(got.Unreadable) != 1 || got.Unreadable[0].Effect != secrets.Effect ||
			got.Unreadable[0].Error != wantError {
			t.Errorf("%s sees %+v", token, got.Unreadable)
		}
	}
}

func TestStatus_AReplicaThatDoesNotServeNamesTheKindsThatItCannotRead(t *testing.T) {
	f := newFixture(t, func(o *Options) {
		o.Leading = func() bool { return false }
		o.Unreadable = func() []client.UnreadableKind {
			return []client.UnreadableKind{{Kind: "Site", Error: "cannot decrypt other/name"}}
		}
	})

	text := f.want(t, http.StatusServiceUnavailable, http.MethodGet, "/v1/status", "").text
	if !strings.Contains(text, "cannot read Site objects") || strings.Contains(text, "other/name") {
		t.Errorf("the response is %s", text)
	}
}
