package proxy

import (
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"pgregory.net/rapid"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/backoff"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// A list that started before the request could miss an instance that appeared late, and removing
// the finalizer would then leak it.
func TestSharedLists_ServeOnlyListsThatStartAfterTheRequest(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var s sharedLists
		uids := []string{"a", "b", "c"}
		now, started := time.Unix(1e9, 0), int64(0)

		// asked holds, for each pending request, the number of list calls that had started when the
		// request was made.
		attempts, asked := map[string]int64{}, map[string]int64{}
		var ask func(depth int)
		ask = func(depth int) {
			now = now.Add(time.Duration(rapid.IntRange(0, 3).Draw(t, "seconds")) * time.Second)
			uid := rapid.SampledFrom(uids[depth:]).Draw(t, "uid")
			if rapid.Bool().Draw(t, "new attempt") {
				attempts[uid]++
				delete(asked, uid)
			}

			if _, pending := asked[uid]; !pending {
				asked[uid] = started
			}
			req := listRequest{provider: "p", uid: uid, attempt: attemptKey{attempt: attempts[uid]}}
			found, wait, _ := s.instances(types.NamespacedName{
				Name: uid,
			}, req, now, backoff.Doubling{First: time.Second, Limit: 10 * time.Second}, func() (l provider.Listing, _ error) {
				started++
				for _, uid := range uids {
					l.Instances = append(l.Instances, provider.Instance{
						Marks: provider.Marks{UID: uid, Attempt: started},
					})
				}

				if uid == "a" { // another Proxy requests a list while this list call is running
					ask(1)
				}
				return l, nil
			})
			if wait > 0 {
				return
			}
			if len(found) != 1 || found[0].Marks.UID != uid || found[0].Marks.Attempt <= asked[uid] {
				t.Fatalf("%s asked after list %d and got %+v", uid, asked[uid], found)
			}
			delete(asked, uid)
		}

		for range 30 {
			ask(0)
		}
	})
}
