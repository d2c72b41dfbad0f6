package server

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"net/http"
	"strings"
)

// read returns the whole body of r. Any bytes after the JSON value count towards the size limit too.
func read(r *http.Request) ([]byte, *apiError) {
	b, _ := buffers.Get().(*bytes.Buffer)
	defer recycle(b)

	b.Reset()
	_, err := b.ReadFrom(r.Body)
	if err == nil {
		return bytes.Clone(b.Bytes()), nil
	}
	if tooBig := (*http.MaxBytesError)(nil); errors.As(err, &tooBig) {
		return nil, tooLarge()
	}
	return nil, invalid("the request body could not be read completely")
}

// plain wraps the handler of a route that takes neither a body nor query parameters.
func plain(next handler) handler {
	return bodyless(func(x *exchange, r *http.Request) {
		if _, failure := parameters(r.URL.RawQuery, ""); failure != nil {
			x.fail(failure)
			return
		}
		next(x, r)
	})
}

// bodyless wraps the handler of a route that takes no body. If a request has a body, it is read up
// to the size limit and ignored.
func bodyless(next handler) handler {
	return func(x *exchange, r *http.Request) {
		if r.ContentLength != 0 {
			if _, err := read(r); err != nil {
				x.fail(err)
				return
			}
		}
		next(x, r)
	}
}

// decode reads the body of r into the struct that into points to, and returns the body. It is
// stricter than encoding/json: field names are case-sensitive, and it rejects unknown and repeated
// fields, invalid UTF-8, lone surrogates and anything after the object. It also rejects query
// parameters, which no route with a body takes.
func decode(r *http.Request, into any) ([]byte, *apiError) {
	for _, encoding := range r.Header.Values("Content-Encoding") {
		if encoding != "" && !strings.EqualFold(encoding, "identity") {
			return nil, &apiError{
				http.StatusUnsupportedMediaType, "unsupported_encoding",
				"the body must not be encoded: Content-Encoding may only be identity",
			}
		}
	}

	body, failure := read(r)
	if failure != nil {
		return nil, failure
	}
	if _, failure = parameters(r.URL.RawQuery, ""); failure != nil {
		return nil, failure
	}
	if err := json.Unmarshal(body, into, json.RejectUnknownMembers(true)); err != nil {
		return nil, explain(err)
	}
	if jsontext.Value(body).Kind() != '{' {
		return nil, invalid("the body must be a JSON object")
	}
	return body, nil
}

// explain turns a decoding error into a response that says where the body is wrong. The message
// repeats nothing that the client sent, apart from a field's name.
func explain(err error) *apiError {
	var semantic *json.SemanticError
	var syntactic *jsontext.SyntacticError
	switch {
	case errors.As(err, &semantic) && errors.Is(err, json.ErrUnknownName):
		return invalid("unknown field %s", where(semantic.JSONPointer))
	case errors.As(err, &semantic) && semantic.JSONPointer == "":
		return invalid("the body must be a JSON object")
	case errors.As(err, &semantic):
		return invalid("field %s has the wrong type", where(semantic.JSONPointer))
	case errors.As(err, &syntactic) && errors.Is(err, jsontext.ErrDuplicateName):
		return invalid("field %s appears twice", where(syntactic.JSONPointer))
	case errors.As(err, &syntactic):
		return invalid("the body is not valid JSON at byte %d", syntactic.ByteOffset)
	}
	return invalid("the body is not valid JSON")
}

// where returns the JSON pointer of a field in printable ASCII of bounded length.
func where(p jsontext.Pointer) string {
	const most = 80
	var b strings.Builder
	for _, c := range p {
		if b.Len() == most {
			b.WriteString("...")
			break
		}
		if c <= ' ' || c > '~' {
			c = '?'
		}
		b.WriteRune(c)
	}
	return b.String()
}
