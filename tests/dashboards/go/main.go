// Validates the dashboard on standard input against Grafana's types.
//
//	validate-dashboard SDK-SOURCE-DIRECTORY < dashboard.json
//
// The SDK's strict decoder accepts unknown panel types, anything in fieldConfig and any value of an enumeration, so those
// are checked here. Reflection cannot list constants; they are read from the SDK's source.
package main

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"reflect"
	"strings"

	"github.com/grafana/grafana-foundation-sdk/go/cog"
	"github.com/grafana/grafana-foundation-sdk/go/dashboard"
	"github.com/grafana/grafana-foundation-sdk/go/heatmap"
	"github.com/grafana/grafana-foundation-sdk/go/prometheus"
	"github.com/grafana/grafana-foundation-sdk/go/stat"
	"github.com/grafana/grafana-foundation-sdk/go/timeseries"
)

func must(where string, err error) {
	// The strict decoders report success as an empty list of errors.
	if list, ok := err.(cog.BuildErrors); ok && len(list) == 0 {
		return
	}
	if err != nil {
		fmt.Fprintf(os.Stderr, "%s: %v\n", where, err)
		os.Exit(1)
	}
}

var constants = map[string]map[string]bool{}

// requireConstant checks that an SDK package declares `NAME typeName = literal`. Untyped constants have no typeName.
func requireConstant(where, pkg, typeName, literal string) {
	if constants[pkg] == nil {
		constants[pkg] = map[string]bool{}
		files, err := filepath.Glob(filepath.Join(os.Args[1], pkg, "*.go"))
		must(pkg, err)
		for _, file := range files {
			source, err := os.ReadFile(file)
			must(file, err)
			for _, line := range strings.Split(string(source), "\n") {
				if words := strings.Fields(strings.TrimPrefix(line, "const ")); len(words) > 2 {
					constants[pkg][strings.Join(words[1:], " ")] = true
				}
			}
		}
	}
	if !constants[pkg][strings.TrimSpace(typeName+" = "+literal)] {
		must(where, fmt.Errorf("%s is not a constant of %s %s", literal, pkg, typeName))
	}
}

// walk checks enumerations and constraints, including those behind fields of type `any`.
func walk(where string, value reflect.Value) {
	switch value.Kind() {
	case reflect.Pointer, reflect.Interface:
		walk(where, value.Elem())
	case reflect.Slice:
		for i := 0; i < value.Len(); i++ {
			walk(fmt.Sprintf("%s[%d]", where, i), value.Index(i))
		}
	case reflect.Struct:
		if typed, ok := value.Interface().(interface{ Validate() error }); ok {
			must(where, typed.Validate())
		}
		for i := 0; i < value.NumField(); i++ {
			walk(where+"."+value.Type().Field(i).Name, value.Field(i))
		}
	case reflect.String, reflect.Int64:
		if pkg := value.Type().PkgPath(); pkg != "" {
			requireConstant(where, path.Base(pkg), value.Type().Name(), fmt.Sprintf("%#v", value.Interface()))
		}
	}
}

func main() {
	runtime := cog.NewRuntime()
	runtime.RegisterPanelcfgVariant(heatmap.VariantConfig())
	runtime.RegisterPanelcfgVariant(stat.VariantConfig())
	runtime.RegisterPanelcfgVariant(timeseries.VariantConfig())
	runtime.RegisterDataqueryVariant(prometheus.VariantConfig())

	input, err := io.ReadAll(os.Stdin)
	must("input", err)
	var board dashboard.Dashboard
	must("dashboard", new(dashboard.Dashboard).UnmarshalJSONStrict(input))
	must("dashboard", json.Unmarshal(input, &board)) // the strict decoder leaves the panels empty
	walk("dashboard", reflect.ValueOf(board))

	var raw struct {
		Panels []struct {
			Type, Title string
			FieldConfig json.RawMessage
			Targets     []json.RawMessage
		}
	}
	must("dashboard", json.Unmarshal(input, &raw))
	for _, panel := range raw.Panels {
		if _, known := cog.ConfigForPanelcfgVariant(panel.Type); !known && panel.Type != "row" {
			must(panel.Title, fmt.Errorf("unknown panel type %q", panel.Type))
		}
		var config dashboard.FieldConfigSource
		must(panel.Title, config.UnmarshalJSONStrict(panel.FieldConfig))
		if unit := config.Defaults.Unit; unit != nil {
			requireConstant(panel.Title, "units", "", fmt.Sprintf("%q", *unit))
		}
		for _, target := range panel.Targets {
			must(panel.Title, new(prometheus.Dataquery).UnmarshalJSONStrict(target))
		}
	}
}
