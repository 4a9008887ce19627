package certs

// TakeAllPermits makes all later incoming handshakes wait.
func (s *Store) TakeAllPermits() {
	for range cap(s.cores.permits) {
		s.cores.permits <- struct{}{}
	}
}
