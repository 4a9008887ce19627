package settings

import (
	"errors"
	"math"
	"strconv"
	"strings"
	"time"
)

// Lookup returns the value of a setting in one source. name is [Setting.Name]. ok is false if the source does not
// contain the setting.
type Lookup func(name string) (value string, ok bool)

// Values reads settings from several sources. If no source contains a setting, its default applies.
//
// Invalid values are replaced as described at [Setting.Effective], and [Values.Err] returns the errors. The methods
// panic if a name is not in [Topics] or [Node].
type Values struct {
	sources []Lookup
	errs    []error
}

// From returns the values from several sources, in order of precedence. A source may be nil.
func From(sources ...Lookup) *Values { return &Values{sources: sources} }

// Err returns the errors about invalid values that were read so far.
func (v *Values) Err() error { return errors.Join(v.errs...) }

// Text returns the value of a setting as a string.
func (v *Values) Text(name string) string {
	s, ok := byName[name]
	if !ok || s.Name != name {
		panic("settings: " + name + " is not in the catalogue")
	}
	for _, source := range v.sources {
		if source == nil {
			continue
		}
		if value, ok := source(name); ok {
			value, err := s.Effective(value)
			if err != nil {
				v.errs = append(v.errs, err)
			}
			return value
		}
	}
	return s.Default
}

// Bool returns the value of a setting of the type Boolean.
func (v *Values) Bool(name string) bool { return strings.EqualFold(v.Text(name), "true") }

// Int returns the value of a setting of the type Int or Long. It returns 0 if there is neither a value nor a default.
func (v *Values) Int(name string) int64 {
	n, _ := strconv.ParseInt(v.Text(name), 10, 64)
	return n
}

// Float returns the value of a setting of the type Double.
func (v *Values) Float(name string) float64 {
	f, _ := strconv.ParseFloat(v.Text(name), 64)
	return f
}

// Duration returns the value of a setting whose unit is ms or s, or whose name ends with .minutes. If the value does not
// fit into a time.Duration, it returns the longest duration.
func (v *Values) Duration(name string) time.Duration {
	unit := time.Millisecond
	if byName[name].Unit == "s" {
		unit = time.Second
	} else if strings.HasSuffix(name, ".minutes") {
		unit = time.Minute
	}
	return time.Duration(min(v.Int(name), math.MaxInt64/int64(unit))) * unit
}
