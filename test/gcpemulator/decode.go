package gcpemulator

import (
	"net/http"
	"regexp"
	"strconv"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
)

var unknownField = regexp.MustCompile(`unknown field "([^"]*)"`)

// decode parses the request body strictly, because the API rejects unknown fields.
func (c *call) decode(into proto.Message) error {
	err := protojson.UnmarshalOptions{AllowPartial: true}.Unmarshal(c.body, into)
	if err == nil {
		return nil
	}

	if m := unknownField.FindStringSubmatch(err.Error()); m != nil {
		return errUnknownField(m[1])
	}
	return errPayload(err.Error())
}

func errUnknownField(name string) *apiError {
	return errPayload("Unknown name " + strconv.Quote(name) + ": Cannot find field.")
}

// errPayload rejects a request that cannot be converted to the method's request message.
func errPayload(why string) *apiError {
	message := "Invalid JSON payload received. " + why
	return &apiError{
		code: http.StatusBadRequest, reason: "badRequest", message: message, status: "INVALID_ARGUMENT",
		details: []any{map[string]any{
			"@type":           "type.googleapis.com/google.rpc.BadRequest",
			"fieldViolations": []any{map[string]any{"description": message}},
		}},
	}
}

// flag returns the value of a boolean query parameter.
func (c *call) flag(name string) bool {
	v, err := strconv.ParseBool(c.query.Get(name))
	return err == nil && v
}
