package isolation

import (
	"encoding/json"
	"fmt"
	"os"
)

// A program that creates a sandbox re-executes itself twice. The stage tells each new process which
// role it has.
const (
	StageInit   = "init"   // the first process of the namespaces
	StageInside = "inside" // the process that does the work inside the namespaces
)

// These environment variables pass the stage and the plan to the next process.
const (
	envStage = "EPX_STAGE"
	envPlan  = "EPX_PLAN"
)

// Inherited returns the stage and the plan that the previous stage has passed, and removes them
// from the environment. The stage is "" in the process that the user has started.
func Inherited[P any]() (stage string, plan P, err error) {
	stage = os.Getenv(envStage)
	if stage == "" {
		return "", plan, nil
	}

	if err := json.Unmarshal([]byte(os.Getenv(envPlan)), &plan); err != nil {
		return "", plan, fmt.Errorf("reading %s: %w", envPlan, err)
	}

	_ = os.Unsetenv(envStage)
	_ = os.Unsetenv(envPlan)
	return stage, plan, nil
}

// Environment returns the environment for the process of the next stage.
func Environment(stage string, plan any) ([]string, error) {
	data, err := json.Marshal(plan)
	if err != nil {
		return nil, err
	}
	return append(os.Environ(), envStage+"="+stage, envPlan+"="+string(data)), nil
}
