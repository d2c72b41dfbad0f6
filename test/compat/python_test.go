package compat

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/installed"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// pythonNames is a script that prints the names which the modules export, with their members and
// parameters. It parses the modules instead of importing them, so it needs no Scrapy.
const pythonNames = `
import ast, pathlib, sys

source = pathlib.Path(sys.argv[1])
modules = {path: ast.parse(path.read_text()).body for path in source.rglob("*.py")}
exported = set()
for path, body in modules.items():
    for node in body:
        if isinstance(node, ast.Assign) and ast.unparse(node.targets[0]) == "__all__":
            for name in ast.literal_eval(node.value):
                exported.add(name)
                print(path.relative_to(source), "exports", name)

def describe(prefix, body, public):
    for node in body:
        if isinstance(node, ast.AnnAssign) and public(ast.unparse(node.target)):
            print(prefix + ast.unparse(node.target))
        elif isinstance(node, ast.ClassDef) and public(node.name):
            for base in node.bases:
                print(node.name, "extends", ast.unparse(base))
            describe(node.name + ".", node.body, lambda name: name == "__init__" or name[0] != "_")
        elif isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef)) and public(node.name):
            name, a = prefix + node.name, node.args
            defaults = [None] * (len(a.args) - len(a.defaults)) + a.defaults + a.kw_defaults
            print(name, "requires", [arg.arg for arg, default in zip(a.args + a.kwonlyargs, defaults) if not default])
            for i, (arg, default) in enumerate(zip(a.args + a.kwonlyargs, defaults)):
                if default:
                    print(name, f"parameter {i}" if i < len(a.args) else "keyword", f"{arg.arg}={ast.unparse(default)}")

for body in modules.values():
    describe("", body, exported.__contains__)
`

func pythonAPI(t *testing.T) []string {
	tier.Standard(t)
	installed.Need(t, "python3")

	cmd := exec.CommandContext(t.Context(), "python3", "-c", pythonNames, filepath.Join(root, "clients/python/src"))
	cmd.Stderr = os.Stderr
	text, err := cmd.Output()
	must(t, err)

	out := lines(string(text))
	for _, m := range matches(t, "clients/python/src/egress_proxies/scrapy/*.py", `"(EGRESS_[A-Z_]+|egress_no_proxy)"`) {
		out = append(out, "scrapy "+m[1])
	}
	return out
}
