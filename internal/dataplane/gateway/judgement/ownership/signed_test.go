package ownership

import (
	"testing"
	"time"
)

// links has URLs as they are in January 2024.
var links = map[string]Link{
	"/a?Expires=1700000000&Signature=abc&Key-Pair-Id=K1":                        Expired,
	"/a?Expires=1800000000&Signature=abc&Key-Pair-Id=K1":                        Lasting,
	"/a?X-Amz-Date=20231231T220000Z&X-Amz-Expires=3600&X-Amz-Signature=abc":     Expired,
	"/a?X-Goog-Expires=86400&X-Goog-Date=20231231T220000Z&X-Goog-Signature=abc": Lasting,
	"/a?se=2023-12-31T22%3A00%3A00Z&sig=abc":                                    Expired,
	"/a?ex=6553f100&is=65529f80&hm=abc":                                         Expired,
	"/a?hdnts=exp=1700000000~acl=/*~hmac=abc":                                   Expired,
	"/exp=1700000000~hmac=abc/a":                                                Expired,
	"/a?e=1700000000000&s=abc":                                                  Expired,
	"/a?sig=abc":                                                                Signed,
	"/a.jpg?token=abc":                                                          Signed,
	"/a?h=3f9a7c21d4e8b6a05c":                                                   Signed,
	"/08490295488a1189099751ebeddb5992/a.jpg":                                   Signed,
	"/08490295488a1189099751ebeddb5992.jpg?k=abc":                               Signed,
	"/files;auth_key=abc/a.mp4":                                                 Signed,
	"/a.mp4?auth_key=abc":                                                       Signed,

	"/a.jpg":                                       Unsigned,
	"/a?e=12&exp=senior&se=1":                      Unsigned,
	"/a?since=1700000000&design=new":               Unsigned,
	"/a.json?api_key=3f9a7c21d4e8b6a05c":           Unsigned,
	"/a?token=3f9a7c21d4e8b6a05c":                  Unsigned,
	"/img/08490295488a1189099751ebeddb5992.jpg":    Unsigned,
	"/a?access_token=3f9a7c21d4e8b6a05c":           Unsigned,
	"/a?productId=3f9a7c21d4e8b6a05c":              Unsigned,
	"/a?item=123e4567-e89b-12d3-a456-426614174000": Unsigned,
	"/item/3f9a7c21d4e8b6a05c?lang=en":             Unsigned,
}

var newYear = time.Date(2024, 1, 1, 0, 0, 0, 0, time.UTC)

func TestLink_TellsSignaturesFromKeysAndIDs(t *testing.T) {
	for url, want := range links {
		if got := traitsOfURL(url).signature.linkAt(newYear); got != want {
			t.Errorf("%s: got %d, want %d", url, got, want)
		}
	}
}

func FuzzLink_IsNeverRefetchedIfItIsSignedOrAPoll(f *testing.F) {
	for url := range links {
		f.Add(url)
	}
	f.Add("/updates?offset=1&maxWait_=25&=&")
	f.Fuzz(func(t *testing.T, url string) {
		traits := Traits{url: traitsOfURL(url)}
		if (traits.url.signature.linkAt(newYear) != Unsigned || asksToWait(url)) && traits.Refetch() != NoRefetch {
			t.Errorf("%q may be fetched again", url)
		}
	})
}
