package gitops

import (
	"os"

	lua "github.com/yuin/gopher-lua"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// argoHealth runs the shipped check on o. It opens only Lua's base library, because Argo CD
// withholds most of the others.
func (w *world) argoHealth(o *unstructured.Unstructured) string {
	text, err := os.ReadFile(root + "/config/argocd/health.yaml")
	w.must(err)
	var patch corev1.ConfigMap
	w.must(yaml.UnmarshalStrict(text, &patch))

	l := lua.NewState(lua.Options{SkipOpenLibs: true})
	defer l.Close()
	lua.OpenBase(l)
	l.SetGlobal("obj", luaValue(l, o.Object))
	w.must(l.DoString(patch.Data["resource.customizations.health."+v1alpha1.Group+"_"+o.GetKind()]))
	return l.GetField(l.Get(-1), "status").String()
}

func luaValue(l *lua.LState, value any) lua.LValue {
	switch v := value.(type) {
	case string:
		return lua.LString(v)
	case bool:
		return lua.LBool(v)
	case int64:
		return lua.LNumber(v)
	case []any:
		table := l.NewTable()
		for _, item := range v {
			table.Append(luaValue(l, item))
		}
		return table
	case map[string]any:
		table := l.NewTable()
		for key, item := range v {
			table.RawSetString(key, luaValue(l, item))
		}
		return table
	}
	return lua.LNil
}
