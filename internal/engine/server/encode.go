package server

import (
	"bytes"
	jsonv1 "encoding/json"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"time"
)

// encode appends v to b as JSON. v must be encodable, which holds because every body is a struct of
// plain values. The original encoding/json is not used, because it sorts the attributes by
// reflection. That costs more than all other work for a lease apart from HTTP, and for a long list
// several times the size of the list.
func encode(b *bytes.Buffer, v any) {
	if err := json.MarshalWrite(b, v, encoding); err != nil {
		panic(err)
	}
}

// encoding holds the JSON options of encode.
var encoding = json.JoinOptions(
	json.Deterministic(true),
	// Field names and map keys cannot repeat, so the encoder need not check for duplicates.
	jsontext.AllowDuplicateNames(true),
	// The types of pkg/client have the tags of the original encoding/json.
	jsonv1.OmitEmptyWithLegacySemantics(true),
	json.WithMarshalers(json.MarshalToFunc(encodeTime)),
)

// encodeTime gives some fields exactly three decimals, as the schema Timestamp of openapi.json
// requires. A struct tag cannot say that. Other times get the default encoding.
func encodeTime(e *jsontext.Encoder, t time.Time) error {
	switch e.StackPointer().LastToken() {
	case "time", "at", "nextTrialAt":
		return e.WriteToken(jsontext.String(timestamp(t)))
	default:
		return errors.ErrUnsupported
	}
}
