package server

import (
	"encoding/json/jsontext"
	"errors"
	"net/http"
	"strconv"
	"time"
)

// wholeNumber parses raw, the value of the JSON field named member, as an integer. present is false
// if the field is absent or null. An integer that does not fit is returned as the minimum or
// maximum of int64, so that the caller's bounds reject it.
func wholeNumber(member string, raw jsontext.Value) (n int64, present bool, failure *apiError) {
	if len(raw) == 0 || raw.Kind() == 'n' {
		return 0, false, nil
	}
	n, err := strconv.ParseInt(string(raw), 10, 64)
	if err != nil && !errors.Is(err, strconv.ErrRange) {
		return 0, false, invalid("field /%s must be a whole number without fraction and exponent", member)
	}
	return n, true, nil
}

// ttl returns the requested lease duration, or the default. The bounds are checked on the number of
// seconds, because the conversion to a duration could overflow into the valid range.
func (s *leaseRoutes) ttl(raw jsontext.Value) (time.Duration, *apiError) {
	n, present, failure := wholeNumber("ttlSeconds", raw)
	if failure != nil {
		return 0, failure
	}
	if !present {
		return s.o.TTL, nil
	}
	if most := int64(s.o.MaxTTL / time.Second); n < 1 || n > most {
		return 0, &apiError{
			http.StatusBadRequest, "ttl_out_of_range",
			"ttlSeconds must be between 1 and " + strconv.FormatInt(most, 10),
		}
	}
	return time.Duration(n) * time.Second, nil
}
