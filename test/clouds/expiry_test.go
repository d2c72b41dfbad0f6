package clouds

import (
	"os"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/test/fakecloud"
)

func TestCredentials_ARejectionNamesTheRemedy(t *testing.T) {
	eachCloud(t, fakecloud.Options{}, func(t *testing.T, w *world) {
		p := w.provider()
		ref := w.create(p, w.request())

		refusal := fakecloud.Unauthorized
		if w.Kind == fakecloud.AWS {
			refusal = fakecloud.Expired
		}
		w.always("", fakecloud.Fault{Refuse: refusal})

		wantClass(t, "Delete", p.Delete(t.Context(), ref), provider.ErrDenied, "renew them, and repeat epx create provider")
	})
}

func TestCredentials_AnAWSProfileUsesANewLogin(t *testing.T) {
	for remedy, expired := range map[string]string{
		"renew them":    "[default]\naws_access_key_id = old\naws_secret_access_key = sentinel\naws_session_token = sentinel\n",
		"aws sso login": "[default]\ncredential_process = false\n",
	} {
		eachCloud(t, fakecloud.Options{}, func(t *testing.T, w *world) {
			ref := w.create(w.provider(), w.request())

			t.Setenv("AWS_CONFIG_FILE", os.DevNull)
			t.Setenv("AWS_SHARED_CREDENTIALS_FILE", w.file)
			must(t, os.WriteFile(w.file, []byte(expired), 0o600))
			p, err := w.build(w.Kind.Config(fakecloud.Unroutable, "", declared+", profile: default"), "cloud", owner)
			must(t, err)

			wantClass(t, "Delete", p.Delete(t.Context(), ref), provider.ErrDenied, remedy)

			w.useSecret(fakecloud.RotatedSecret)
			must(t, p.Delete(t.Context(), ref))
			if left := w.Machines(); len(left) > 0 {
				t.Errorf("%d machines are left", len(left))
			}
		}, fakecloud.AWS)
	}
}
