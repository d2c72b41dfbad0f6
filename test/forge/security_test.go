package forge

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const threatModel = "docs/operations/threat-model.md"

var (
	namedTest   = regexp.MustCompile("`(Test[A-Za-z0-9_]+)`")
	namedFlag   = regexp.MustCompile("`(--[a-z0-9-]+)")
	namedRule   = regexp.MustCompile(`\bR[0-9]+\b`)
	namedPath   = regexp.MustCompile("`((?:internal|cmd|hack|config|docs|test)/[A-Za-z0-9_./-]+)`")
	linked      = regexp.MustCompile(`\]\(([^)#]+)`)
	namedTarget = regexp.MustCompile("`make ([a-z0-9-]+)")
	testFunc    = regexp.MustCompile(`(?m)^func (Test[A-Za-z0-9_]+)\(`)
)

// allTests returns the directories of this module's tests, by the name of the test.
func allTests(t *testing.T) map[string][]string {
	t.Helper()
	out := map[string][]string{}
	must(t, filepath.WalkDir(root, func(p string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !strings.HasSuffix(p, "_test.go") {
			return err
		}
		data, err := os.ReadFile(p)
		for _, m := range testFunc.FindAllStringSubmatch(string(data), -1) {
			out[m[1]] = append(out[m[1]], filepath.ToSlash(filepath.Dir(p)))
		}
		return err
	}))
	return out
}

// TestWhatIsPromisedIsThere checks the pages from which users decide whether to trust a release.
// The tests, rules, make targets, paths and relative links that they name must exist in the
// repository. Flags are checked only in the threat model.
func TestWhatIsPromisedIsThere(t *testing.T) {
	tests, flags, rules, makefile := allTests(t), read(t, "docs/reference/flags.md"), read(t, "docs/reference/guarantees.md"), read(t, "Makefile")
	epx := read(t, "docs/reference/epx.md")
	for _, page := range []string{"SECURITY.md", threatModel, "docs/development/releases.md"} {
		text := read(t, page)

		each := func(what *regexp.Regexp, is func(string) bool) {
			t.Helper()
			for _, m := range what.FindAllStringSubmatch(text, -1) {
				if !is(m[len(m)-1]) {
					t.Errorf("%s names %s, which is not there", page, m[len(m)-1])
				}
			}
		}
		exists := func(from string) func(string) bool {
			return func(p string) bool {
				_, err := os.Stat(filepath.Join(root, from, p))
				return err == nil
			}
		}

		each(namedTest, func(name string) bool { return len(tests[name]) > 0 })
		each(namedRule, func(rule string) bool { return strings.Contains(rules, "**"+rule+".**") })
		each(namedTarget, func(name string) bool { return strings.Contains(makefile, "\n"+name+":") })
		each(namedPath, exists("."))
		if page == threatModel {
			each(namedFlag, func(flag string) bool { return strings.Contains(flags+epx, "| `"+flag+"` ") })
		}
		each(linked, func(link string) bool { return strings.Contains(link, "://") || exists(filepath.Dir(page))(link) })
	}
}

// threatTests names the tests that cover the mitigations of each threat in the threat model, by
// heading.
func threatTests() map[string][]string {
	return map[string][]string{
		"Open relay": {
			"TestOpenProxiesAreRefused", "TestNothingRestrictsNobodyIsServed", "TestRealSquidAdmitsClientsOfItsNetworksAlone",
			"TestRealSquidEnforcesCredentials", "TestClientsAreRefusedUnlessNamed", "TestListeningBeyondLoopback",
		},
		"Inspection": {
			"TestSign_LimitsTheIntermediate", "TestSign_ChecksTheCallerTheKeyAndTheCA", "TestInspect_NoFieldOfARequestChangesTheDestination",
			"TestInspect_ASiteThatCannotBeVerifiedGetsNoRequestAndBlamesNoExit", "TestInspect_SharesNoConnectionBetweenPrincipalsOrSessions",
			"TestBlocks_AControlHasTheHeadersOfTheBlockedRequestButNoSecretsAndNoOtherPrincipalsURL", "TestInspect_TheAccessLogHasTheResultButNothingOfTheRequest",
			"TestProblems_GiveTheWebhookNoTextOfAPage",
		},
		"A proxy that repeats its password": {"TestEcho_AnErrorPageDoesNotShowTheProxysPassword", "TestEcho_ASitesPageStaysAsItIs"},
		"Misuse of the gateway": {
			"TestGateway_BadInputGetsItsCode", "TestGateway_IsNotReadyWithoutTheOperatorsToken", "TestSOCKS_RejectsBadRequests",
			"TestGateway_NarrowedOrRevokedTokenLosesItsConnections", "TestGateway_StopsServingAfterMaxStale", "TestGateway_LimitsApplyToOnePrincipal",
			"TestForward_AmbiguousChunksNeverEndARequest", "TestServer_SilentConnectionsDoNotKeepClientsOut", "TestAccessLogHoldsNoSecret",
		},
		"A client that must reach only some hosts": {
			"TestAList_HoldsAgainstEverySpelling", "TestHosts_ADestinationThatIsNotAllowedCostsNothingAndIsLogged",
			"TestHosts_NoByteOfAHelloWithAnotherNameReachesTheSite", "TestHosts_ApplyToEachInspectedRequest", "TestHosts_ThePrincipalGetsNoLeaseAndNoCredentials",
		},
		"Mirrored handshakes": {"TestMirror_BothHandshakesVerifyTheSite", "TestMirror_AFirewallOrABanDowngradesNothing"},
		"Misuse of a vendor's account": {
			"TestChoices_AnyValueAdmitsOnlyLettersAndDigits", "TestVendor_OnlyAdmittedValuesReachTheVendor", "TestPresets_WebshareAdmitsOnlyCountries",
			"TestVendor_ASessionKeepsItsIDAndEachTunnelGetsAnother", "TestVendorError_OverHTTP", "TestCreateVendor_BadInputNamesTheFlagAndNoSecret",
			"TestVendor_CredentialsAreShownNowhere",
		},
		"Access to the internal network": {
			"TestPolicyRefusesWhatIsNotPublic", "TestDialerJudgesTheAddressThatANameLeadsTo", "TestDestinationsAreRefusedUnlessAllowed",
			"TestSquidRefusesWhatTheLocalProxyRefuses", "TestRealSquidRefusesDestinations", "TestClusterNetworksAreRefusedUnlessAllowed",
			"TestPodAsTheAPIServerHasIt", "TestThePodKeepsToTheRestrictedPodSecurityStandard", "TestAWS_RequestLeavesNothingBehind",
		},
		"Server-side request forgery": {
			"TestProbeIgnoresEnvironment", "TestRefuseInternal", "TestDialPolicy",
			"TestNoSecretIsShown", "TestJudgeURLIsChecked", "TestRedirects",
		},
		"Other users of a host with epx up": {"TestCommands", "TestDownload_InstallsOnlyAnArchiveWithThePinnedChecksum"},
		"Other tenants": {
			"TestFeedFollowsSecrets", "TestCredentialsFromSecret", "TestPrincipalsSeeTheirOwnAlone",
			"TestLeasesBelongToTheirPrincipal", "TestAForeignInstanceUnderTheIDIsLeftAlone", "TestSomebodyElsesRule",
			"TestConnectionsAreBounded", "TestACrowdKeepsNobodyOut", "TestOnePrincipalCannotKeepOthersOutOfTheQueue",
			"TestMemoryIsBounded",
		},
		"Teams": {
			"TestPublisher_RestoresTheSameDataAndTrustsNoneOfIt", "TestPublisher_ADeniedTeamStopsNoOtherAndLeaksNothing",
			"TestRoster_RotatesAndRevokesOnlyTheChangedTeam", "TestRoster_LeavesANameToTheTokenFile", "TestTeams_CrawlWithOneEntryInTheValues",
		},
		"Leaked tokens and credentials": {
			"TestNoSecretIsShown", "TestSecretsAppearInLeasesAlone", "TestOpenAPIGivesNoCredentials",
			"TestTheStatusConfirmsNoGuessOfAPassword", "TestTokensAreRotatedLive", "TestTheTokenFileIsFollowed",
			"TestOldVersionsOfTLSAreRefused", "TestDownload_RedirectToAnotherOriginCarriesNoToken", "TestDownload_FailsBeforeTheClusterAndHidesTheURL",
		},
		"Access to the lease store": {
			"TestStored_NothingAllowsGuessingAPassword", "TestLeasesBelongToTheirPrincipal", "TestValkey_UsesTLSAndThePassword",
			"TestLeaseStore_BadSettingsNameTheFlagAndNoPassword",
		},
		"Web console": {
			"TestLink_WorksOnce", "TestGuard_RejectsForeignHostsAndOrigins", "TestActions_NeedTheCSRFToken", "TestPages_KeepForeignTextAsText",
			"TestPages_ContainNoPassword", "TestReadOnly_RemovesEveryAction", "TestPermissions_LimitWhatIsShownAndDone",
		},
		"Compromised proxy": {
			"TestProbe", "TestTheDeadlineEndsEveryStage",
		},
		"Compromised backend or control URL": {
			"TestUnknownHost", "TestOtherKeyThanOnRecord", "TestRevokedKey", "TestCredentials_OfAnotherAccountNeverShowAbsence",
			"TestBreakerThresholds", "TestTheBudgetBoundsHowManyAreReplacedAtOneTime", "TestVerdictsWaitForTheJudgeURL",
		},
		"Supply chain": {
			"TestEveryModuleIsKeptUpToDate", "TestTheImageSaysWhatIsInIt", "TestWorkflowsHaveTheLeastRights",
		},
	}
}

// TestEveryThreatIsAnsweredWhole checks that each threat has an attacker, mitigations, tests that
// exist, and the remaining risk.
func TestEveryThreatIsAnsweredWhole(t *testing.T) {
	_, threats, _ := strings.Cut(read(t, threatModel), "\n## Threats\n")
	parts := strings.Split(threats, "\n### ")[1:]
	tests, covering := allTests(t), threatTests()
	if len(parts) != len(covering) {
		t.Fatalf("the threat model has %d threats, threatTests has %d", len(parts), len(covering))
	}

	for _, p := range parts {
		title, _, _ := strings.Cut(p, "\n")
		if !strings.Contains(p, "\n\n*A") || !strings.Contains(p, "\n- ") || !strings.Contains(p, "\n**Remaining risk.** ") {
			t.Errorf("%s: want an attacker, mitigations and the remaining risk", title)
		}
		if len(covering[title]) == 0 {
			t.Errorf("%s: threatTests names no test", title)
		}
		for _, name := range covering[title] {
			if len(tests[name]) == 0 {
				t.Errorf("%s: %s does not exist", title, name)
			}
		}
	}
}
