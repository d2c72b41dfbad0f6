package pricing

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// StateTiers is the option with which a spec that has a price for traffic is written with its
// tier, even if that is 0. A manifest without the field would get the tier of its price.
var StateTiers = json.WithMarshalers(json.JoinMarshalers(
	json.MarshalToFunc(func(e *jsontext.Encoder, spec *v1alpha1.ProxySpec) error {
		if !IsMetered(spec.Price) {
			return errors.ErrUnsupported // It selects the default encoding.
		}
		type Fields v1alpha1.ProxySpec
		return json.MarshalEncode(e, struct {
			Fields
			Tier int32 `json:"tier"`
		}{Fields(*spec), spec.Tier})
	}),
	json.MarshalToFunc(func(e *jsontext.Encoder, spec *v1alpha1.ProxyTemplateSpec) error {
		if !IsMetered(spec.Price) {
			return errors.ErrUnsupported
		}
		type Fields v1alpha1.ProxyTemplateSpec
		return json.MarshalEncode(e, struct {
			Fields
			Tier int32 `json:"tier"`
		}{Fields(*spec), spec.Tier})
	}),
))
