package bench

import (
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/quorate/quorate/test/cluster"
)

// consoleSeconds is the duration of one measurement of the console.
const consoleSeconds = 10

// BenchmarkConsole measures the percentage of one processor that the active controller needs for ten browsers, which
// show pages of a cluster with 10,000 partitions. The reference is the percentage without browsers.
func BenchmarkConsole(b *testing.B) {
	c := cluster.Start(b, cluster.Options{})
	c.Must(b, "topic", "create", "large", "--partitions", "10000")
	node := c.Node(b, c.Active(b))
	var browsers []*browser
	for range 2 {
		for _, path := range []string{"/", "/topics", "/topics/large", "/topics/large/7", "/timeline"} {
			w := &browser{url: "http://" + node.Addresses["http"] + path}
			w.update(b)
			browsers = append(browsers, w)
		}
	}
	percentage := func(open []*browser) float64 {
		began, used, seconds := time.Now(), nodeTime(b, c, node.ID), time.Tick(time.Second)
		for range consoleSeconds {
			for _, w := range open {
				w.update(b)
			}
			<-seconds
		}
		return 100 * (nodeTime(b, c, node.ID) - used) / microseconds(time.Since(began))
	}
	var rounds Rounds
	for b.Loop() {
		with, without := percentage(browsers), percentage(nil)
		rounds.Add(with-without, without)
	}
	rounds.Report(b)
}

// browser sends the same requests as the script of the console.
type browser struct{ url, etag string }

func (w *browser) update(b *testing.B) {
	b.Helper()
	request, err := http.NewRequestWithContext(b.Context(), http.MethodGet, w.url, nil)
	if err != nil {
		b.Fatal(err)
	}
	request.Header.Set("If-None-Match", w.etag)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		b.Fatal(err)
	}
	defer response.Body.Close()
	if _, err := io.Copy(io.Discard, response.Body); err != nil || response.StatusCode >= http.StatusBadRequest {
		b.Fatalf("GET %s: %s, %v", w.url, response.Status, err)
	}
	if response.StatusCode == http.StatusOK {
		w.etag = response.Header.Get("ETag")
	}
}
