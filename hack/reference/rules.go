package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

const (
	rulesPage  = "gateway/rules.md"
	gatewayDir = "internal/dataplane/gateway"
)

// verdictTables are the tables of package rules whose rows can be named in the log of requests.
var verdictTables = []struct{ name, file, purpose string }{
	{"Intake", "screen.go", "The rejection is no evidence about the site."},
	{"Screen", "screen.go", "The cause is known without a look at the exit."},
	{"Provisional", "provisional.go", "The verdict does not wait for a control request, so it is a guess."},
	{"AfterControl", "after_control.go", "The control requests through the exit have ended, or none could be sent."},
	{"PerRequest", "amend.go", "The request has waited for control requests, and gets a verdict of its own."},
	{"Amend", "amend.go", "The request was blamed at first, but may have met a limit."},
	{"WhileWaiting", "waiting.go", "The request goes on without the result of the control requests."},
	{"LastTry", "tries.go", "The request gets no further try. These names appear as `stopRule`."},
}

const rulesIntroduction = `# Names of rules

<!-- hack/reference generates this page from the comments in the gateway's code. Run make generate to update it. -->

This page explains each name in the output of ~epx requests -o json~. [See which rule decided](../../guides/diagnose.md#see-which-rule-decided) describes
the fields, and [How the gateway decides](../../how-the-gateway-decides.md) gives the overview. The names can change in any release.

| The name begins with | It says |
|---|---|
| [Retry](#why-another-try-follows) | Why another try follows |
| [Stop](#why-the-tries-end) | Why the tries end |
| [Exit](#why-a-request-waits-for-an-exit-or-gets-none) | Why a request waits for an exit, or gets none |
| [Own](#why-the-gateway-sends-a-request-of-its-own) | Why the gateway sends a request of its own |
| Any other word | [How a rejection got its verdict](#how-a-rejection-gets-its-verdict) |

A try [*counts*](requests.md#which-tries-count) if it uses up one of the request's [tries](requests.md#retries), which are four unless the Site states ~maxTries~. The request's *wait* is the
parameter ~wait~. A *control request* fetches a page that should work, to test an exit.
`

// namedRule is a name that a user can meet, and the comment that explains it.
type namedRule struct{ name, meaning string }

// ruleGroup is the rules of one declaration.
type ruleGroup struct {
	purpose string
	rules   []namedRule
}

// gatewayRules returns the page with the names of the gateway's rules and reasons.
func gatewayRules(root string) (string, error) {
	dir := filepath.Join(root, gatewayDir)
	decisions, err := constantGroups(filepath.Join(dir, "stages/retry/rules.go"), "Rule")
	if err != nil {
		return "", err
	}
	reasons, err := constantGroups(filepath.Join(dir, "reporting/requestlog/own.go"), "Reason")
	if err != nil {
		return "", err
	}

	withoutExit, err := constantGroups(filepath.Join(dir, "exits/reasons.go"), "Reason")
	if err != nil {
		return "", err
	}

	var verdicts []ruleGroup
	for _, table := range verdictTables {
		rows, err := tableRows(filepath.Join(dir, "judgement/blocks/rules", table.file), table.name)
		if err != nil {
			return "", err
		}
		verdicts = append(verdicts, ruleGroup{table.purpose, rows})
	}

	var retries, stops []ruleGroup
	for _, group := range decisions {
		if strings.HasPrefix(group.rules[0].name, "Stop/") {
			stops = append(stops, group)
		} else {
			retries = append(retries, group)
		}
	}

	return strings.ReplaceAll(rulesIntroduction, "~", "`") +
		rulesSection("Why another try follows", retries) +
		rulesSection("Why the tries end", stops) +
		rulesSection("Why a request waits for an exit, or gets none", withoutExit) +
		rulesSection("Why the gateway sends a request of its own", reasons) +
		rulesSection("How a rejection gets its verdict", verdicts), nil
}

func rulesSection(title string, groups []ruleGroup) string {
	var b strings.Builder
	fmt.Fprintf(&b, "\n## %s\n", title)
	for _, group := range groups {
		if len(groups) > 1 {
			fmt.Fprintf(&b, "\n%s\n", group.purpose)
		}
		b.WriteString("\n| Name | Meaning |\n|---|---|\n")
		for _, rule := range group.rules {
			fmt.Fprintf(&b, "| `%s` | %s |\n", rule.name, cell(rule.meaning))
		}
	}
	return b.String()
}

// constantGroups returns the string constants of the given type in a file, by their declaration.
func constantGroups(path, typeName string) (groups []ruleGroup, _ error) {
	file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ParseComments)
	if err != nil {
		return nil, err
	}

	for _, declaration := range file.Decls {
		constants, ok := declaration.(*ast.GenDecl)
		if !ok || constants.Tok != token.CONST {
			continue
		}

		group := ruleGroup{purpose: sentence(constants.Doc.Text())}
		for _, spec := range constants.Specs {
			if c, ok := spec.(*ast.ValueSpec); ok && isIdentifier(c.Type, typeName) {
				meaning := sentence(c.Doc.Text())
				if c.Names[0].IsExported() {
					meaning = withoutName(c.Names[0].Name, meaning)
				}
				group.rules = append(group.rules, namedRule{stringOf(c.Values[0]), meaning})
			}
		}
		if len(group.rules) > 0 {
			groups = append(groups, group)
		}
	}
	return groups, nil
}

// tableRows returns the rows of a table of package rules. A row's comment is the one above its Name.
func tableRows(path, table string) (rows []namedRule, _ error) {
	file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ParseComments)
	if err != nil {
		return nil, err
	}

	for node := range ast.Preorder(file) {
		variable, ok := node.(*ast.ValueSpec)
		if !ok || variable.Names[0].Name != table {
			continue
		}
		for inner := range ast.Preorder(variable) {
			if row, ok := inner.(*ast.CompositeLit); ok && len(row.Elts) > 0 {
				if first, ok := row.Elts[0].(*ast.KeyValueExpr); ok && isIdentifier(first.Key, "Name") {
					rows = append(rows, namedRule{table + "/" + stringOf(first.Value), commentBetween(file, row.Lbrace, first.Pos())})
				}
			}
		}
	}
	return rows, nil
}

func commentBetween(file *ast.File, from, to token.Pos) string {
	i := slices.IndexFunc(file.Comments, func(c *ast.CommentGroup) bool { return from < c.Pos() && c.End() < to })
	if i < 0 {
		return ""
	}
	return sentence(file.Comments[i].Text())
}

func isIdentifier(e ast.Expr, name string) bool {
	identifier, ok := e.(*ast.Ident)
	return ok && identifier.Name == name
}

// stringOf returns the value of a string literal, or "" for any other expression.
func stringOf(e ast.Expr) string {
	literal, ok := e.(*ast.BasicLit)
	if !ok {
		return ""
	}
	value, _ := strconv.Unquote(literal.Value)
	return value
}
