package inspect

import (
	"errors"
	"fmt"
	"slices"

	"github.com/quorate/quorate/internal/client"
)

// controllerProblems returns the problems in the answers of the controllers, and the damage that they have repaired.
func controllerProblems(answers []client.Answer) (problems, repairs []string) {
	for _, a := range answers {
		var none *client.NoStatusError
		if errors.Is(a.Err, client.ErrOtherQuorum) && errors.As(a.Err, &none) {
			problems = append(problems, fmt.Sprintf("%s %s: stop it", a.Address, none.Reason))
		}
		for _, p := range a.Status.GetStorageProblems() {
			problems = append(problems, fmt.Sprintf("controller %d: %s", a.Status.GetNodeId(), p))
		}
		for _, r := range a.Status.GetStorageRepairs() {
			repairs = append(repairs, fmt.Sprintf("controller %d: %s", a.Status.GetNodeId(), r))
		}
	}
	slices.Sort(problems)
	slices.Sort(repairs)
	return slices.Compact(problems), slices.Compact(repairs) // a controller can answer at two addresses
}
