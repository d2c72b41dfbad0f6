package registry

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"strconv"

	"go.yaml.in/yaml/v3"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// toJSON returns n as JSON with sorted keys and without null fields, so that equivalent YAML texts
// give the same bytes.
func toJSON(n *yaml.Node) ([]byte, error) { return json.Marshal(plain(n)) }

func plain(n *yaml.Node) any {
	switch n.Kind {
	case yaml.MappingNode:
		m := make(map[string]any, len(n.Content)/2)
		for i := 0; i < len(n.Content); i += 2 {
			if !isNull(n.Content[i+1]) {
				m[n.Content[i].Value] = plain(n.Content[i+1])
			}
		}
		return m
	case yaml.SequenceNode:
		list := make([]any, len(n.Content))
		for i, item := range n.Content {
			list[i] = plain(item)
		}
		return list
	case yaml.DocumentNode, yaml.ScalarNode, yaml.AliasNode:
		// Scalars are converted by their tag below. The function document has already unwrapped
		// documents and reported aliases.
	}

	switch n.ShortTag() {
	case "!!null":
		return nil
	case "!!bool":
		var b bool
		if n.Decode(&b) == nil {
			return b
		}
	case "!!int", "!!float":
		if json.Valid([]byte(n.Value)) {
			return json.Number(n.Value)
		}
	}
	return n.Value
}

// revision returns a keyed hash of a provider's configuration as 16 hex digits. The hash is
// published in a status that many users can read, and an unkeyed hash would let them test guesses
// about the configuration.
func revision(owner provider.Owner, e Entry) string {
	h := hmac.New(sha256.New, []byte(strconv.Quote(owner.Cluster)+strconv.Quote(owner.Installation)))
	h.Write(e.canonical)
	return hex.EncodeToString(h.Sum(nil)[:8])
}
