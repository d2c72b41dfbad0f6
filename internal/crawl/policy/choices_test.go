package policy

import "testing"

func TestFilter_MatchesChoicesLikeAttributes(t *testing.T) {
	type selector = map[string]string
	attributes := map[string]string{"source": "acme", "tier": "home"}
	choices := Choices{"country": {"de", "us"}, "city": {AnyValue, "new_york"}, "tier": {"mobile"}}
	for _, tc := range []struct {
		selector selector
		want     bool
	}{
		{nil, true},
		{selector{"country": "us"}, true},
		{selector{"country": "US"}, false},
		{selector{"country": "fr"}, false},
		{selector{"country": "de-sessid-1"}, false},
		{selector{"country": "de", "source": "acme"}, true},
		{selector{"country": "de", "source": "other"}, false},
		{selector{"tier": "home"}, true},
		{selector{"tier": "mobile"}, true},
		{selector{"city": "new_york"}, true},
		{selector{"city": "san_jose"}, false},
		{selector{"city": "Ulm2"}, true},
		{selector{"city": ""}, false},
		{selector{"asn": "1"}, false},
	} {
		if got := (Filter{Selector: tc.selector}).Matches("ns", attributes, choices, ""); got != tc.want {
			t.Errorf("%v: got %t", tc.selector, got)
		}
	}
}

func TestChoices_AnyValueAdmitsOnlyLettersAndDigits(t *testing.T) {
	choices, admitted := Choices{"city": {AnyValue}}, ""
	for c := range 256 {
		if value := string([]byte{byte(c)}); choices.Admits("city", value) || choices.Admits("city", "a"+value+"a") {
			admitted += value
		}
	}

	if admitted != "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz" {
		t.Errorf("it admits %q", admitted)
	}
}
