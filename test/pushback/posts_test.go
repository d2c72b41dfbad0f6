package pushback_test

import (
	"errors"
	"testing"
)

const queryPath = "/graphql"

// onlyPages applies m to the queries. Any other request gets r.
func onlyPages(m model, r *rejection) model {
	return func(v *visit) *rejection {
		if v.page() < 0 {
			return r
		}
		return m(v)
	}
}

func frontPage(r *rejection) func(model) model {
	return func(m model) model { return onlyPages(m, r) }
}

var bansOfQueries = cases{
	"the whole site":               banWith(status(403), bare),
	"a challenge":                  banWith(challenge, bare),
	"the API alone":                banWith(status(403), frontPage(nil)),
	"no front page":                banWith(status(403), frontPage(status(404))),
	"a front page that is refused": banWith(status(403), frontPage(status(403))),
}

func repeatablePosts(s *setup) {
	patient(s)
	s.posts = true
	s.repeatable = true
}

func TestABanLosesNoRepeatablePost(t *testing.T) {
	bansOfQueries.run(t, repeatablePosts)
	cases{"a lone client": bansOfQueries["the whole site"]}.run(t, func(s *setup) {
		repeatablePosts(s)
		s.clients = 1
	})
}

func TestABanOfOtherPostsReplacesTheExitsAndRepeatsNothing(t *testing.T) {
	for name, ban := range bansOfQueries {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *setup) check {
				patient(s)
				s.posts = true
				b, arrived, twice := ban(s), map[int]bool{}, false
				b.lost = s.pages / 4
				s.model = either(func(v *visit) *rejection {
					twice = twice || v.page() >= 0 && arrived[v.page()]
					arrived[v.page()] = true
					return nil
				}, s.model)

				return func(r *result) error {
					if twice {
						return errors.New("a POST has reached the site twice")
					}
					return b.check(r)
				}
			})
		})
	}
}

func TestPostsBuyNothingForALimitOrAForbiddenQuery(t *testing.T) {
	forbidden := func(r *rejection) func(*setup) bounds {
		return func(s *setup) bounds {
			s.model = onlyPages(pages(oneInTen, status(403)), r)
			return bounds{lost: 20, rejected: 60 + 5*20 + firstLateTries, took: s.atRate(unlimited)}
		}
	}
	cases{
		"a bucket with 403": func(s *setup) bounds {
			b := limits["a bucket with 403"](s)
			// The front page shows less than a known page, so the limit is recognized later.
			b.rejected += b.rejected / 2
			return b
		},
		"a window with 403": limits["a window with 403"],
		"forbidden queries": forbidden(nil), "forbidden queries and front page": forbidden(status(403)),
	}.run(t, repeatablePosts)
}
