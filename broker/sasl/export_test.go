package sasl

// OccupyCores makes all further derivations wait.
func (p *Passwords) OccupyCores() {
	for p.derivations.TryAcquire(1) {
	}
}

// OccupyCores makes all further checks of tokens wait.
func (a *Authenticator) OccupyCores() {
	for a.tokenChecks.TryAcquire(1) {
	}
}
