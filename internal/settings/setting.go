package settings

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// Setting describes one configuration key.
type Setting struct {
	// Name is the name of the key in the node's configuration file, in commands, and in Kafka requests about topics.
	Name string
	// BrokerName is Kafka's name for the key when its value applies to all topics of a broker. For example, it is
	// log.retention.ms for retention.ms. Empty means that it is the same as Name.
	BrokerName string
	// Synonyms are further names of the key in Kafka, in order of precedence. If a name ends with .minutes or .hours,
	// its value has this unit.
	Synonyms []string

	Scope Scope
	Class Class
	Type  Type
	// Unit is the unit of the value: ms, s, bytes, records or entries. Empty means that the value has no unit.
	Unit string
	// Min and Max are the limits of a number. If Max is 0, the limit is the largest number of the type.
	Min, Max int64
	// Values are the valid values of a key of the type String, or the valid elements of a List. Nil means that any text is
	// valid.
	Values []string
	// Default is the value that applies if the key is not set. Empty means that there is none.
	Default string
	// Doc describes the key in one sentence.
	Doc string
	// Why is the reason why setting the key has no effect or is refused. Messages show it after a colon.
	Why string
}

// Scope specifies where a key can be set. The scopes are bits, because a key can have several.
type Scope uint8

// The values of Topic, Cluster and Broker keys are stored in the metadata log, and can be changed while the nodes run.
const (
	// Topic: the key can be set for one topic.
	Topic Scope = 1 << iota
	// Cluster: the key can be set for all brokers. For a topic setting, the value applies to all topics without their
	// own value.
	Cluster
	// Broker: the key can be set for one broker.
	Broker
	// Group: the key can be set for one consumer group.
	Group
	// File: the key can be set in the node's configuration file. The node reads it at each start.
	File
	// NewCluster: the key can be set in the node's configuration file, but it is used only when the cluster starts for
	// the first time.
	NewCluster
	// Listener: the key can also be set for one listener, as listener.name.NAME.KEY. It needs the scope File.
	Listener
	// ClientMetrics: the key can be set for a subscription to the metrics of clients. Only [FindKafka] returns such keys.
	ClientMetrics
)

// Class specifies what happens if a key is set.
type Class uint8

// The classes of keys.
const (
	// Used: the value has an effect.
	Used Class = iota
	// NoEffect: the value is accepted with a warning, but not used. This is harmless. DescribeConfigs does not return
	// the key.
	NoEffect
	// Refused: only the default value is accepted. Ignoring another value would weaken security, durability or
	// retention, or surprise the operator.
	Refused
)

// Type is the type of a key's value.
type Type uint8

// The types of values. They have the same names as in Kafka.
const (
	String Type = iota
	Boolean
	Int
	Long
	Double
	List
	// Replicas is a list of partition:broker pairs, or *.
	Replicas
	// offsetReset and clientMatch are the types of two keys of Kafka's brokers.
	offsetReset
	clientMatch
)

// Has reports whether the key can be set in at least one of the scopes.
func (s *Setting) Has(scope Scope) bool { return s.Scope&scope != 0 }

// KafkaName returns the name of the key in requests and responses of Kafka's protocol that are about brokers.
func (s *Setting) KafkaName() string {
	if s.BrokerName != "" {
		return s.BrokerName
	}
	return s.Name
}

// Names returns all names of the key, in order of precedence.
func (s *Setting) Names() []string {
	names := []string{s.Name}
	if s.BrokerName != "" {
		names = append(names, s.BrokerName)
	}
	return append(names, s.Synonyms...)
}

// Documentation returns Doc. If the key accepts only its default value, Documentation adds this value and the reason
// for the restriction.
func (s *Setting) Documentation() string {
	if s.Class != Refused {
		return s.Doc
	}
	return strings.TrimSpace(fmt.Sprintf("%s Only %s is accepted: %s.", s.Doc, s.Default, s.Why))
}

// Check returns an error if a value is invalid. The error describes the valid values.
func (s *Setting) Check(value string) error {
	if s.Class == Refused && !strings.EqualFold(value, s.Default) {
		if s.Default == "" {
			return fmt.Errorf("cannot be set: %s", s.Why)
		}
		return fmt.Errorf("must be %s: %s", s.Default, s.Why)
	}
	switch s.Type {
	case Int, Long:
		if n, err := strconv.ParseInt(value, 10, 64); err != nil || n < s.Min || n > s.most() {
			return fmt.Errorf("must be a whole number from %d to %d", s.Min, s.most())
		}
	case Double:
		f, err := strconv.ParseFloat(value, 64)
		switch {
		case s.Max == 0 && !(err == nil && f >= float64(s.Min)):
			return fmt.Errorf("must be a number of at least %d", s.Min)
		case s.Max != 0 && !(err == nil && f >= float64(s.Min) && f <= float64(s.Max)):
			return fmt.Errorf("must be a number from %d to %d", s.Min, s.Max)
		}
	case Boolean:
		if !strings.EqualFold(value, "true") && !strings.EqualFold(value, "false") {
			return errors.New("must be true or false")
		}
	case Replicas:
		return checkReplicas(value)
	case offsetReset, clientMatch:
		return checkKafkaType(s.Type, value)
	case List:
		for element := range strings.SplitSeq(value, ",") {
			if len(s.Values) > 0 && !slices.Contains(s.Values, strings.TrimSpace(element)) {
				return fmt.Errorf("must be a list of %s", strings.Join(s.Values, " or "))
			}
		}
	case String:
		if len(s.Values) > 0 && !slices.Contains(s.Values, value) {
			return fmt.Errorf("must be %s", strings.Join(s.Values, " or "))
		}
	}
	return nil
}

// Effective returns the value to use instead of a stored value. The stored value can be invalid, for example if an
// earlier release accepted it. Effective returns:
//
//   - value, if it is valid
//   - the default, if the class of the key is [Refused]
//   - the nearest limit, if the type of the key is Int or Long and value is a number that is out of range
//   - the default and an error, in all other cases
func (s *Setting) Effective(value string) (string, error) {
	if s.Check(value) == nil {
		return value, nil
	}
	switch {
	case s.Class == Refused:
		return s.Default, nil
	case s.Type == Int || s.Type == Long:
		n, err := strconv.ParseInt(strings.TrimSpace(value), 10, 64)
		if err != nil {
			return s.Default, fmt.Errorf("%s=%q is not a whole number: %s is used", s.Name, value, s.Default)
		}
		return strconv.FormatInt(min(max(n, s.Min), s.most()), 10), nil
	}
	return s.Default, fmt.Errorf("%s=%q is invalid: %s is used", s.Name, value, s.Default)
}

// most returns the largest valid number.
func (s *Setting) most() int64 {
	switch {
	case s.Max != 0:
		return s.Max
	case s.Type == Int:
		return math.MaxInt32
	}
	return math.MaxInt64
}

func checkReplicas(value string) error {
	if value == "*" || value == "" {
		return nil
	}
	for pair := range strings.SplitSeq(value, ",") {
		partition, broker, ok := strings.Cut(strings.TrimSpace(pair), ":")
		_, err1 := strconv.ParseUint(partition, 10, 31)
		_, err2 := strconv.ParseUint(broker, 10, 31)
		if !ok || err1 != nil || err2 != nil {
			return errors.New(`must be "*" or a list of partition:broker`)
		}
	}
	return nil
}
