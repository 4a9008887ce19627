package eventloop

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/panics"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
	"github.com/quorate/quorate/quorum/controller"
)

// A panic in the decision about a request refuses the request and writes nothing.
func TestPanicRefusesOneRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := deciding(func(err error) { t.Error(err) })
		l.cfg.Panics = panics.NewCatcher(slog.New(slog.DiscardHandler), time.Now)
		l.active.Store(&Role{})
		go func() { l.decide(<-l.queue) }()
		_, err := l.Do(t.Context(), &Operation{Cause: &metadatapb.Cause{Name: "Bug"},
			Size: func(controller.View) int { panic("bug") }, Decide: func(controller.View) Plan { panic("bug") }})
		if _, refused := controllerpb.CodeOf(err); !refused || l.cfg.Panics.Count() == 0 || l.claim.pending.Offset() != 0 {
			t.Errorf("%v after %d panics, pending offset %d", err, l.cfg.Panics.Count(), l.claim.pending.Offset())
		}
	})
}
