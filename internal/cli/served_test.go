package cli

import (
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/served"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/embedded"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/standalone"
)

func FuzzStoredObjects_KeepTheTextOfARule(f *testing.F) {
	for _, text := range []string{
		"a \u0085 b", "\n---\n", "\r\n\t", "\x7f\u2028\ufeff", "1e3", "no", `<a href="\/">`, "😀", " \u00a0",
	} {
		f.Add(text)
	}

	f.Fuzz(func(t *testing.T, text string) {
		text = string([]rune(text)) // JSON has only UTF-8.
		s := &v1alpha1.Site{Namespace: "default", Name: "shop"}
		s.SetGroupVersionKind(v1alpha1.GroupVersion().WithKind(v1alpha1.KindSite))
		s.Spec = v1alpha1.SiteSpec{
			Hosts: []v1alpha1.SiteHost{"shop.example"}, Expect: []v1alpha1.ExpectedText{{Text: text}},
		}

		all, err := served.ParseObjects(standalone.Dir(t.TempDir()), nil)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := all.Put(t.Context(), s); err != nil {
			t.Skip("a Site with this text is invalid, so it is never stored: ", err)
		}

		data, err := all.Format()
		if err != nil {
			t.Fatal(err)
		}

		loaded, err := embedded.Decode(t.Context(), []embedded.File{{Data: data, Stored: true}}, "default")
		if err != nil || loaded.Sites[0].Spec.Expect[0].Text != text {
			t.Errorf("%s gives %+v and the error %v", data, loaded, err)
		}
	})
}
