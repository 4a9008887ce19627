package controller

import (
	"fmt"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/settings"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// findAppConfig returns the setting for a key with the prefix of applications.
func findAppConfig(scope settings.Scope, name string) (*settings.Setting, error) {
	switch {
	case scope != settings.Topic:
		return nil, fmt.Errorf("%s config %q is unknown: only topics can have keys with the prefix %q", scopeName(scope), name, settings.AppPrefix)
	case name == settings.AppPrefix || !isPlainName(name):
		return nil, fmt.Errorf("topic config %q is invalid: after %q, use one or more of the characters A-Z, a-z, 0-9, '.', '_' and '-'", name, settings.AppPrefix)
	}
	return settings.App(name), nil
}

// isAppConfig reports whether a record sets a key of an application.
func isAppConfig(c *metadatapb.Config) bool { return settings.IsApp(c.GetKey()) && c.Value != nil }

// checkAppKeys returns an error if a topic would have too many keys of applications.
func checkAppKeys(n int) *controllerpb.Error {
	if n <= settings.AppKeysMax {
		return nil
	}
	return controllerpb.NewError(codeInvalidConfig, "the topic would have %d configs with the prefix %q, the limit is %d: remove some", n, settings.AppPrefix, settings.AppKeysMax)
}

// appKeysAfter returns how many keys of applications a resource has after the records that change it.
func appKeysAfter(im *image.Image, r *controllerpb.AlterableResource, records []*metadatapb.Record) (n int) {
	for key := range im.Configs(r.GetType(), r.GetName()) {
		if settings.IsApp(key) {
			n++
		}
	}
	for _, record := range records {
		c := record.GetConfig()
		if _, set := im.Config(r.GetType(), r.GetName(), c.GetKey()); set && settings.IsApp(c.GetKey()) {
			n--
		}
		if isAppConfig(c) {
			n++
		}
	}
	return n
}
