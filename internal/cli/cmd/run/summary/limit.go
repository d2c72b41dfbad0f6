package summary

import (
	"errors"
	"regexp"
	"strconv"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/losses"
)

var limitPattern = regexp.MustCompile(`^\d+((\.\d+)?%)?$`)

// LossLimit is the value of --max-lost. Its zero value is no limit.
type LossLimit struct {
	text string
	most float64
}

// Set implements pflag.Value.
func (l *LossLimit) Set(text string) error {
	number, isPercent := strings.CutSuffix(text, "%")
	most, err := strconv.ParseFloat(number, 64)
	isTooHigh := isPercent && most > 100
	if err != nil || isTooHigh || !limitPattern.MatchString(text) {
		return errors.New("it must be a number of URLs such as 10, or a share from 0% to 100% such as 0.5%")
	}
	*l = LossLimit{text: text, most: most}
	return nil
}

func (l *LossLimit) String() string { return l.text }

// Type implements pflag.Value.
func (*LossLimit) Type() string { return "limit" }

// IsSet reports whether there is a limit.
func (l *LossLimit) IsSet() bool { return l.text != "" }

// IsExceededBy reports whether more is lost than the limit allows.
func (l *LossLimit) IsExceededBy(lost *losses.Report) bool {
	if strings.HasSuffix(l.text, "%") {
		return lost.Percent > l.most
	}
	return l.IsSet() && float64(lost.Count) > l.most
}
