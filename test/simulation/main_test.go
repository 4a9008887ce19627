//go:build simulation

package simulation

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/quorate/quorate/internal/chaos"
)

// planVariable is the environment variable with the JSON of the plan for TestPlan.
const planVariable = "SIM_PLAN"

// shortRounds is the number of rounds of a cluster in TestFlavours.
const shortRounds = 8

// resultPrefix begins the line with the JSON of the result.
const resultPrefix = "SIM_RESULT "

// TestMain runs the tests. If the variable ROUNDS is set, it runs this number of rounds instead. If the variable BUGS is
// set, it looks for the planted bugs whose name contains the value.
func TestMain(m *testing.M) {
	text, planted := os.LookupEnv("BUGS")
	if os.Getenv("ROUNDS") == "" && !planted || os.Getenv(planVariable) != "" {
		os.Exit(m.Run())
	}
	c, err := newCampaign()
	switch {
	case err != nil:
	case planted:
		err = c.runBugs(text)
	default:
		err = c.run()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// TestPlan runs a fixed schedule of faults, or the plan in the environment.
func TestPlan(t *testing.T) {
	p := Plan{Seed: 1}
	if text := os.Getenv(planVariable); text != "" {
		if err := json.Unmarshal([]byte(text), &p); err != nil {
			t.Fatal(err)
		}
	}
	tuneProcess()
	go watchProcess()
	var r Result
	defer func() {
		line, _ := json.Marshal(r)
		fmt.Printf("\n%s%s\n", resultPrefix, line)
	}()
	Run(t, p, &r)
}

// TestFlavours runs the first rounds of a synced cluster and of a storage cluster. The power losses and the damage in them
// must really destroy data, or the checks would prove nothing.
func TestFlavours(t *testing.T) {
	tuneProcess()
	for seed, destroyed := range map[uint64]chaos.Kind{syncedFlavour: "lost write", 19: withoutCopy} {
		p := Plan{Seed: seed}
		p.Rounds = p.rounds()[:shortRounds]
		var r Result
		if Run(t, p, &r); r.Faults[destroyed] == 0 {
			t.Errorf("seed %d has no %s: %v", seed, destroyed, r.Faults)
		}
	}
}

// TestSecureClusterWithBothRoles runs the first rounds of a cluster with both other shapes.
func TestSecureClusterWithBothRoles(t *testing.T) {
	tuneProcess()
	p := Plan{Seed: 13}
	if p.Rounds = p.rounds()[:shortRounds/2]; !p.isSecure() || !p.isCombined() {
		t.Fatalf("seed %d has another shape", p.Seed)
	}
	Run(t, p, new(Result))
}

// Nodes with both roles get every kind of fault.
func TestEachShapeHasEachFault(t *testing.T) {
	for shape := range uint64(shapes) {
		missing := slices.Clone(faults)
		for seed := shape; seed < 20*shapes; seed += shapes {
			for _, e := range slices.Concat(Plan{Seed: seed}.rounds()...) {
				if p := (Plan{Seed: seed}); p.flavour() != storageFlavour && e.Fault.Node == "1" {
					missing = slices.DeleteFunc(missing, func(k chaos.Kind) bool { return k == e.Fault.Kind })
				}
			}
		}
		if len(missing) > 0 {
			t.Errorf("shape %d: node 1 never has the faults %v", shape, missing)
		}
	}
}

func TestRoundsHaveFaults(t *testing.T) {
	for seed := range uint64(100) {
		for n, round := range (Plan{Seed: seed}).rounds() {
			if len(round) == 0 {
				t.Errorf("seed %d, round %d: no fault", seed, n)
			}
		}
	}
}
