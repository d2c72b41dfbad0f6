package hetzner

import (
	"maps"
	"slices"
	"strconv"
	"strings"
)

// chunkSize leaves room for the padding in a label value of 63 characters.
const chunkSize = 61

// encodeLabels splits each value that Hetzner would reject, such as a long Proxy name, over the
// keys KEY.0, KEY.1 and so on. Each part is padded with "x" at both ends, because a value must
// begin and end with a letter or digit.
func encodeLabels(plain map[string]string) map[string]string {
	labels := map[string]string{}
	for key, value := range plain {
		if labelValue.MatchString(value) {
			labels[key] = value
			continue
		}
		for i, chunk := range slices.Collect(slices.Chunk([]byte(value), chunkSize)) {
			labels[key+"."+strconv.Itoa(i)] = "x" + string(chunk) + "x"
		}
	}
	return labels
}

// decodeLabels adds the joined values to a copy of labels.
func decodeLabels(labels map[string]string) map[string]string {
	plain := maps.Clone(labels)
	for first := range labels {
		key, ok := strings.CutSuffix(first, ".0")
		for i := 0; ok; i++ {
			chunk := labels[key+"."+strconv.Itoa(i)]
			if ok = len(chunk) > 2; ok {
				plain[key] += chunk[1 : len(chunk)-1]
			}
		}
	}
	return plain
}
