package certs

// TakeAllTurns makes all later incoming handshakes wait.
func (s *Store) TakeAllTurns() {
	for range cap(s.turns.permits) {
		s.turns.permits <- struct{}{}
	}
}
