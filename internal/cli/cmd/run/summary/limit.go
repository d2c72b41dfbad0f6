package summary

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/losses"
)

var limitPattern = regexp.MustCompile(`^\d+((\.\d+)?%)?$`)

// parseLimit reads a whole number or a percentage.
func parseLimit(text string) (_ float64, isValid bool) {
	number, isPercent := strings.CutSuffix(text, "%")
	value, err := strconv.ParseFloat(number, 64)
	isTooHigh := isPercent && value > 100
	return value, err == nil && !isTooHigh && limitPattern.MatchString(text)
}

// LossLimit is the value of --max-lost. Its zero value is no limit.
type LossLimit struct {
	text string
	most float64
}

// Set implements pflag.Value.
func (l *LossLimit) Set(text string) error {
	most, isValid := parseLimit(text)
	if !isValid {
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

// PageLimit is the value of --min-pages. Its zero value is no limit.
type PageLimit struct {
	text string
	// least is a number of pages, or a percentage.
	least float64
}

// Set implements pflag.Value.
func (l *PageLimit) Set(text string) error {
	least, isValid := parseLimit(text)
	if !isValid {
		return errors.New("it must be a number of pages such as 100, or a share from 0% to 100% such as 80%")
	}

	*l = PageLimit{text: text, least: least}
	return nil
}

func (l *PageLimit) String() string { return l.text }

// Type implements pflag.Value.
func (*PageLimit) Type() string { return "limit" }

// IsShare reports whether the limit depends on the earlier runs of a job.
func (l *PageLimit) IsShare() bool { return strings.HasSuffix(l.text, "%") }

// Pages returns the fewest pages that a run needs, and says why.
func (l *PageLimit) Pages(usual Median) (least float64, reason string) {
	switch {
	case !l.IsShare() || l.least == 0:
		return l.least, "--min-pages is " + l.text
	case usual.CountedPages == 0:
		return 1, "--min-pages " + l.text + " needs one until the job has had a good run"
	}
	return l.least * float64(usual.CountedPages) / 100,
		fmt.Sprintf("--min-pages is %s of the job's median of %d", l.text, usual.CountedPages)
}
