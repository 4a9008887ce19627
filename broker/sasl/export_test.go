package sasl

// OccupyCores makes all further derivations wait.
func (p *Passwords) OccupyCores() {
	for p.derivations.TryAcquire(1) {
	}
}
