package digitalocean

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
)

// Tags are plain strings without dots, and each is an object that outlives its Droplets. The
// ownership labels are therefore packed into as few as possible:
//
//	proxy-operator-owner:<installation>:<cluster>              shared, and used for listing
//	proxy-operator-proxy:<owner hash>:<uid>:<attempt>:<n>:<…>  part n of "<port>:<spec>:<namespace>:<name>:", with "_" for "."
//
// A second part is needed only for very long names.
const (
	ownerPrefix = cloudvm.LabelPrefix + "owner:"
	proxyPrefix = cloudvm.LabelPrefix + "proxy:"
	// chunkSize leaves room for the beginning of a tag of 255 characters.
	chunkSize = 160
)

// packed are the labels in the text that is split into parts.
var packed = []string{cloudvm.LabelPort, provider.LabelSpec, provider.LabelNamespace, provider.LabelName}

func ownerTag(o provider.Owner) string { return ownerPrefix + o.Installation + ":" + o.Cluster }

// attemptPrefix begins the tags of the installation that belong to single attempts.
func attemptPrefix(o provider.Owner) string {
	sum := sha256.Sum256([]byte(ownerTag(o)))
	return fmt.Sprintf("%s%x:", proxyPrefix, sum[:6])
}

func encodeTags(o provider.Owner, labels map[string]string) []string {
	var text []byte
	for _, key := range packed {
		text = append(text, strings.ReplaceAll(labels[key], ".", "_")+":"...)
	}

	tags := []string{ownerTag(o)}
	for chunk := range slices.Chunk(text, chunkSize) {
		tags = append(tags, fmt.Sprintf("%s%s:%s:%d:%s", attemptPrefix(o),
			labels[provider.LabelUID], labels[provider.LabelAttempt], len(tags), chunk))
	}
	return tags
}

// decodeTags returns the labels in tags, or nil unless they are exactly those of one attempt.
func decodeTags(tags []string) map[string]string {
	labels, text := map[string]string{provider.LabelManaged: provider.LabelManagedValue}, ""
	var own []string
	for _, tag := range slices.Sorted(slices.Values(tags)) {
		if owner, ok := strings.CutPrefix(tag, ownerPrefix); ok {
			labels[provider.LabelInstallation], labels[provider.LabelCluster], _ = strings.Cut(owner, ":")
		} else if parts := strings.SplitN(tag, ":", 6); len(parts) == 6 && strings.HasPrefix(tag, proxyPrefix) {
			labels[provider.LabelUID], labels[provider.LabelAttempt], text = parts[2], parts[3], text+parts[5]
		} else {
			continue
		}
		own = append(own, tag)
	}

	values := strings.Split(text, ":")
	for i, key := range packed[:min(len(packed), len(values))] {
		labels[key] = strings.ReplaceAll(values[i], "_", ".")
	}

	if !slices.Equal(own, encodeTags(provider.Owner{
		Installation: labels[provider.LabelInstallation],
		Cluster:      labels[provider.LabelCluster],
	}, labels)) {
		return nil
	}
	return labels
}
