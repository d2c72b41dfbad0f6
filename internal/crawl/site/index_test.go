package site

import (
	"slices"
	"testing"
)

func testIndex() *Index {
	return NewIndex([]*Spec{
		{Namespace: "a", Name: "shop2", Hosts: []string{"shop.example", "other.example", "*"}},
		{
			Namespace: "a", Name: "shop",
			Hosts: []string{"shop.example", "cdn.example", "cdn.example", "10.0.0.1", "::1"}, MaxTries: 2,
		},
		{Namespace: "a", Name: "pay", Hosts: []string{"pay.shop.example"}, Passthrough: true},
		{Namespace: "a", Name: "rest", Hosts: []string{"*"}},
		{Namespace: "b", Name: "all", Hosts: []string{"*", "named.example"}, Passthrough: true},
		{Namespace: "b", Name: "bank", Hosts: []string{"bank.example"}, Passthrough: true},
		{Namespace: "b", Name: "cdn", Hosts: []string{"cdn.example"}},
		nil,
	})
}

func TestTheLongestHostWinsAndThenTheName(t *testing.T) {
	shop := []string{"shop.example", "cdn.example", "10.0.0.1", "::1"}
	for _, c := range []struct {
		namespace, host, name, key string
		shared                     []string
		tries                      int
	}{
		{"a", "shop.example", "shop", "a/shop", shop, 2},
		{"a", "www.cdn.example", "shop", "a/shop", shop, 2},
		{"a", "10.0.0.1", "shop", "a/shop", shop, 2},
		{"a", "::1", "shop", "a/shop", shop, 2},
		{"a", "eu.pay.shop.example", "pay", "a/pay", []string{"pay.shop.example"}, 4},
		{"a", "other.example", "shop2", "a/shop2", []string{"other.example"}, 4},
		{"a", "myshop.example", "rest", "myshop.example", nil, 4},
		{"a", "110.0.0.1", "rest", "110.0.0.1", nil, 4},
		{"a", "*", "rest", "*", nil, 4},
		{"b", "shop.example", "all", "shop.example", nil, 4},
		{"b", "named.example", "all", "b/all", []string{"named.example"}, 4},
		{"c", "shop.example", "", "shop.example", nil, 4},
	} {
		got := testIndex().Find(c.namespace, c.host)
		name := ""
		if got.Spec != nil {
			name = got.Spec.Name
		}

		if name != c.name || got.Key != c.key ||
			!slices.Equal(got.SharedHosts(), c.shared) || got.MaxTries() != c.tries {
			t.Errorf("%+v: got Site %q, key %q, hosts %v, %d tries",
				c, name, got.Key, got.SharedHosts(), got.MaxTries())
		}
	}
}

func TestPassthroughFollowsTheWinningSite(t *testing.T) {
	for host, want := range map[string][]string{
		"pay.shop.example": {"a", "b"}, "shop.example": {"b"}, "cdn.example": nil,
	} {
		if got := testIndex().PassthroughNamespaces(host); !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", host, got, want)
		}
	}
}

func TestANilIndexIsEmpty(t *testing.T) {
	var x *Index
	if got := x.Find("a", "shop.example"); got != (Site{Key: "shop.example"}) ||
		x.Specs() != nil || x.PassthroughNamespaces("x") != nil {
		t.Errorf("got %+v", got)
	}
}

func TestAResponseWithoutABodyRuleCostsNoAllocation(t *testing.T) {
	x := NewIndex([]*Spec{{Namespace: "a", Name: "shop", Hosts: []string{"shop.example"}, Rules: []Rule{
		{Match: Match{Status: []int{404}, BodyContains: "captcha"}, Result: Banned},
		{Match: Match{PathPrefix: "/a", Header: &HeaderMatch{Name: "server", Contains: "NGINX"}}, Result: OK},
	}}})

	response := head(200, "Server: nginx", "X-Cache: MISS from edge")
	allocations := testing.AllocsPerRun(10, func() {
		for _, host := range []string{"www.shop.example", "other.example"} {
			x.Find("a", host).Classify("/a", response, func() []byte { return []byte(host) })
			x.PassthroughNamespaces(host)
			FromCache(response)
		}
	})
	if allocations != 0 {
		t.Errorf("got %v allocations", allocations)
	}
}
