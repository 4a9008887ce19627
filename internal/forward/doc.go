// Package forward passes the changes that Kafka clients request to the active controller.
//
// # Purpose
//
// An [Admin] is the backend of a Kafka listener for all requests that the active controller decides. Brokers and
// controllers use the same one, so a request has the same result on both.
//
// # Usage
//
//	admin := &forward.Admin{ID: id, Operator: controllerpb.NewOperatorApiClient(conn), …}
//	server := kafka.NewServer(cfg, kafka.Backend{Admin: admin, …}, …)
//
// # Guarantees
//
// Each change contains the principal and the address of the client. The controller checks the rights of this client,
// and writes its name to the audit log and the metadata log.
//
// # Goroutines
//
// Any goroutine may call the methods. They wait for the goroutines that they start.
package forward
