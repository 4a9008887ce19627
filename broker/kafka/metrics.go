package kafka

import (
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorate/quorate/broker/quota"
)

// Reasons for closing a connection, for the log and the metrics.
const (
	reasonDone             = "done"
	reasonPeerClosed       = "peer closed"
	reasonShutdown         = "shutting down"
	reasonIdle             = "idle"
	reasonStalled          = "stalled"
	reasonSize             = "size out of bounds"
	reasonForeign          = "another protocol"
	reasonMalformed        = "malformed request"
	reasonUnknownKey       = "unknown key"
	reasonVersion          = "version not served"
	reasonTooMany          = "too many connections"
	reasonTooManyOfAddress = "too many connections of one address"
	reasonTooManyOfUser    = "too many connections of one user"
	reasonHandshake        = "TLS handshake failed"
	reasonProduceFailed    = "produce without acknowledgement failed"
	reasonPanic            = "panic"
	reasonRecords          = "records cannot be read"
	reasonLogin            = "login failed"
	reasonLoginTime        = "login timed out"
	reasonEvicted          = "too many pending logins"
	reasonExpired          = "session expired"
	reasonWithdrawn        = "credential withdrawn"
	reasonRate             = "connection rate exceeded"
	reasonLoading          = "metadata not loaded"
)

// Results of logins in the metrics.
const (
	resultAccepted = "accepted"
	resultRefused  = "refused"
)

// reasons contains all reasons for closing a connection. A counter for each reason is exported from the start, because
// Prometheus cannot calculate a rate for a counter that appears only with its first event.
var reasons = [...]string{
	reasonDone, reasonPeerClosed, reasonShutdown, reasonIdle, reasonStalled, reasonSize, reasonForeign, reasonMalformed, reasonPanic,
	reasonUnknownKey, reasonVersion, reasonTooMany, reasonTooManyOfAddress, reasonHandshake, reasonProduceFailed, reasonRecords,
	reasonLogin, reasonLoginTime, reasonEvicted, reasonExpired, reasonWithdrawn, reasonRate, reasonTooManyOfUser, reasonLoading,
}

// Metrics contains the metrics of one or more listeners.
type Metrics struct {
	connections prometheus.Gauge
	closes      *prometheus.CounterVec
	logins      *prometheus.CounterVec
	throttled   *prometheus.CounterVec
	requests    *prometheus.HistogramVec
}

// NewMetrics returns new metrics and registers them with reg, unless reg is nil.
func NewMetrics(reg prometheus.Registerer) *Metrics { return newMetrics(reg, "quorate_") }

// NewControllerMetrics is like NewMetrics for the server of a controller. The names begin with quorate_controller_kafka, so
// that a process can have both roles.
func NewControllerMetrics(reg prometheus.Registerer) *Metrics {
	return newMetrics(reg, "quorate_controller_")
}

func newMetrics(reg prometheus.Registerer, prefix string) *Metrics {
	named := func(name string) string { return strings.Replace(name, "quorate_", prefix, 1) }
	m := &Metrics{
		connections: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: named("quorate_kafka_connections"), Help: "Open client connections."}),
		closes: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: named("quorate_kafka_connections_closed_total"), Help: "Client connections closed or refused, by reason."}, []string{"reason"}),
		logins: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: named("quorate_kafka_logins_total"), Help: "Logins of clients with TLS or SASL, by listener and result."}, []string{"listener", "result"}),
		throttled: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: named("quorate_kafka_throttle_seconds_total"), Help: "Delays of clients that have exceeded a quota, by quota."}, []string{"quota"}),
		requests: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: named("quorate_kafka_request_seconds"), Help: "Time from a request's arrival until its answer was written, by API.",
			Buckets: prometheus.ExponentialBuckets(0.0001, 4, 10)}, []string{"api"}),
	}
	for _, reason := range reasons {
		m.closes.WithLabelValues(reason)
	}
	for _, kind := range []quota.Kind{quota.Produce, quota.Fetch, quota.RequestTime, quota.Mutations} {
		m.throttled.WithLabelValues(kind.String())
	}
	if reg != nil {
		reg.MustRegister(m.connections, m.closes, m.logins, m.throttled, m.requests)
	}
	return m
}

// metrics are the metrics of one server. byKey contains the histogram of each API that the server serves.
type metrics struct {
	*Metrics
	byKey map[int16]prometheus.Observer
}

func (m *Metrics) forTable(t *table) *metrics {
	if m == nil {
		m = NewMetrics(nil)
	}
	out := &metrics{Metrics: m, byKey: map[int16]prometheus.Observer{}}
	for i := range t.entries {
		out.byKey[t.entries[i].key] = m.requests.WithLabelValues(t.entries[i].name)
	}
	return out
}

// addListener exports the counters of a listener before their first event.
func (m *metrics) addListener(ln Listener) {
	m.logins.WithLabelValues(ln.Name, resultAccepted)
	m.logins.WithLabelValues(ln.Name, resultRefused)
}

func (m *metrics) closed(reason string) { m.closes.WithLabelValues(reason).Inc() }

func (m *metrics) answered(r *request, now time.Time) {
	if o := m.byKey[r.key]; o != nil { // nil for an API that is not served
		o.Observe(now.Sub(r.arrived).Seconds())
	}
}
