package site

import "testing"

func TestRepeatsPost_OnlyBelowAListedPrefix(t *testing.T) {
	index := NewIndex([]*Spec{{
		Namespace: "a", Name: "shop", Hosts: []string{"shop.example"},
		RepeatablePosts: []string{"/graphql", "/api?op=find"},
	}})
	for target, want := range map[string]bool{
		"/graphql": true, "/graphql/v2?next=/../x": true, "/api?op=find&q=1": true,
		"/": false, "/api?op=buy": false, "/GraphQL": false, "/graphql/../order": false,
		"/graphql/%2e%2E/order": false, "/graphql/%zz": false,
	} {
		if got := index.Find("a", "shop.example").RepeatsPost(target); got != want {
			t.Errorf("RepeatsPost(%q) = %v, want %v", target, got, want)
		}
	}

	if index.Find("b", "shop.example").RepeatsPost("/graphql") {
		t.Error("a Site of another namespace made a POST repeatable")
	}
}
