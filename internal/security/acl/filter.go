package acl

import "fmt"

// Filter selects entries. A nil string and the Any value of an enumeration match every entry. Other values are compared
// exactly: the principal User:alice does not select entries for User:*. The zero Filter selects nothing.
type Filter struct {
	Type       ResourceType
	Name       *string
	Pattern    PatternType
	Principal  *string
	Host       *string
	Operation  Operation
	Permission Permission
}

// Everything returns the filter that selects all entries.
func Everything() Filter {
	return Filter{Type: AnyResource, Pattern: AnyPattern, Operation: AnyOperation, Permission: AnyPermission}
}

// Check returns an error if an enumeration has no valid value. Kafka has more resource types and operations, for
// example for delegation tokens. They are valid in a filter and select nothing.
func (f Filter) Check() error {
	if f.Type < AnyResource || f.Operation < AnyOperation || f.Pattern < AnyPattern || f.Pattern > Prefixed ||
		f.Permission < AnyPermission || f.Permission > Allow {
		return fmt.Errorf("the filter has resource type %v, pattern type %v, operation %v and permission %v: replace the unknown value, for example by ANY",
			f.Type, f.Pattern, f.Operation, f.Permission)
	}
	return nil
}

// Matches reports whether the filter selects the entry.
func (f Filter) Matches(e Entry) bool {
	switch {
	case f.Type != AnyResource && f.Type != e.Type,
		f.Operation != AnyOperation && f.Operation != e.Operation,
		f.Permission != AnyPermission && f.Permission != e.Permission,
		f.Principal != nil && *f.Principal != e.Principal,
		f.Host != nil && *f.Host != e.Host:
		return false
	case f.Pattern == Match:
		return f.Name == nil || e.covers(*f.Name)
	}
	return (f.Pattern == AnyPattern || f.Pattern == e.Pattern) && (f.Name == nil || *f.Name == e.Name)
}
