package pushback_test

import "fmt"

// traitNames are the traits of a world, by which a comparison groups it with others of its family.
// A name must fit several worlds, so it has no drawn number unless there are only a few choices.
type traitNames []string

func (names *traitNames) addIf(applies bool, format string, values ...any) {
	if applies {
		*names = append(*names, fmt.Sprintf(format, values...))
	}
}

// crawlTraits names the exits and the clients.
func (s *setup) crawlTraits() (names traitNames) {
	names.addIf(s.listed && s.members > 8, "a long list")
	names.addIf(s.listed && s.members <= 8, "a short list")
	names.addIf(s.vendor, "a vendor")
	names.addIf(s.gateways > 1, "several gateways")
	if s.flaky != nil {
		names = append(names, "the profile "+s.flaky.Name)
	}

	names.addIf(s.timeout > 0, "clients with a timeout")
	names.addIf(s.timeout == 0, "patient clients")
	names.addIf(s.retries > 0, "clients that retry")
	names.addIf(s.clients <= 4, "few connections")
	names.addIf(s.clients >= 32, "many connections")
	names.addIf(s.sessions, "sessions")
	names.addIf(s.cookies, "a cookie")
	return names
}

// siteTraits names what the site does.
func (g *traits) siteTraits() (names traitNames) {
	if g.key != byNothing {
		names = limitTraits(g.limiter.Kind, g.key, g.announces)
		names = append(names, "a limit with "+signOf(status(g.status)))
	}
	names.addIf(g.key == byNothing, "no limit")
	names.addIf(g.section != "", "a limit on one section")
	names.addIf(g.ban != nil, "bans")
	names.addIf(len(g.dead) > 0, "exits that never work")
	names.addIf(len(g.bad) > 0, "URLs that never work")
	names.addIf(g.noise > 0, "rejections by chance")
	names.addIf(len(g.otherHosts) > 0, "other hosts")
	return names
}

func limitTraits(kind, key, announces string) traitNames {
	return traitNames{"a " + kind, "a limit for " + key, "announces " + announces}
}
