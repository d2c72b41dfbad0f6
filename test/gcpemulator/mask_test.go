package gcpemulator

import (
	"net/url"
	"testing"

	"cloud.google.com/go/compute/apiv1/computepb"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
)

func TestAnAnswerHasTheFieldsThatWereAskedFor(t *testing.T) {
	list := func(text string) proto.Message {
		l := &computepb.InstanceAggregatedList{}
		if err := protojson.Unmarshal([]byte(text), l); err != nil {
			t.Fatal(err)
		}
		return l
	}
	const whole = `{"kind":"k","id":"i","items":{"z":{"warning":{"code":"c","message":"m"},"instances":[{"name":"a","zone":"z","labels":{"l":"v"}}]}}}`

	for _, c := range []struct{ fields, want string }{
		{"", whole},
		{"kind,nextPageToken", `{"kind":"k"}`},
		{"items/*/instances(name,labels),items/*/warning/code,id", `{"id":"i","items":{"z":{"warning":{"code":"c"},"instances":[{"name":"a","labels":{"l":"v"}}]}}}`},
		{"nosuch", ""}, {"kind/below", ""}, {"items/*/instances(name", ""}, {"kind)", ""}, {"kind,", ""},
	} {
		got, err := (&call{query: url.Values{"fields": {c.fields}}}).partial(list(whole))
		if (err != nil) != (c.want == "") || err == nil && !proto.Equal(got, list(c.want)) {
			t.Errorf("%q: %v, %v", c.fields, got, err)
		}
	}
}
