package clients_test

import (
	"bytes"
	"context"
	"fmt"
	"image"
	"image/color"
	"image/draw"
	"image/png"
	"maps"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
)

// browser is a tab in headless Chromium.
type browser struct {
	*testing.T
	ctx  context.Context
	home string // the address of the console without the token

	mu     sync.Mutex
	errors []string // of the script and the security policy, and requests to other hosts
}

func newBrowser(t *testing.T) *browser {
	t.Helper()
	if console == "" {
		t.Skip("KAFKA selects a cluster without a web console")
	}
	path := ""
	for _, name := range []string{"chromium", "chromium-browser", "google-chrome"} {
		if found, err := exec.LookPath(name); err == nil && path == "" {
			path = found
		}
	}
	if path == "" {
		t.Skip("Chromium is not installed; the Debian package chromium has it")
	}
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(path), chromedp.UserDataDir(t.TempDir()),
		chromedp.Flag("disable-quic", true), chromedp.Flag("disable-component-update", true), chromedp.WindowSize(1280, 900))
	if os.Geteuid() == 0 {
		options = append(options, chromedp.NoSandbox) // Chromium does not start as root with it
	}
	ctx, cancel := chromedp.NewExecAllocator(t.Context(), options...)
	t.Cleanup(cancel)
	ctx, cancel = chromedp.NewContext(ctx)
	t.Cleanup(cancel)
	home, _, _ := strings.Cut(console, "#")
	b := &browser{T: t, ctx: ctx, home: home}
	if err := chromedp.Listen(ctx, b.observe); err != nil {
		t.Fatal(err)
	}
	b.do("open the console", chromedp.Navigate(console))
	return b
}

// observe collects errors, and requests to other hosts.
func (b *browser) observe(event any) {
	found := ""
	switch e := event.(type) {
	case *runtime.EventExceptionThrown:
		found = fmt.Sprint(e.ExceptionDetails.Text, " ", e.ExceptionDetails.Exception.Description)
	case *log.EventEntryAdded:
		if e.Entry.Level == "error" {
			found = e.Entry.Text + " " + e.Entry.URL
		}
	case *network.EventRequestWillBeSent:
		if u, err := url.Parse(e.Request.URL); err != nil || !strings.Contains(b.home, u.Host) {
			found = "request to " + e.Request.URL
		}
	}
	if found != "" {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.errors = append(b.errors, found)
	}
}

func (b *browser) do(what string, steps ...chromedp.Action[chromedp.Void]) {
	b.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, limit)
	defer cancel()
	if err := chromedp.Do(ctx, steps...); err != nil {
		b.fail(what, err)
	}
}

// get returns the value of a JavaScript expression.
func (b *browser) get(expression string) string {
	b.Helper()
	value, err := chromedp.Run(b.ctx, chromedp.Evaluate[string](expression))
	if err != nil {
		b.fail(expression, err)
	}
	return value
}

// wait waits until a JavaScript expression is true. The page updates by itself.
func (b *browser) wait(expression string) {
	b.Helper()
	if _, err := chromedp.Run(b.ctx, chromedp.Poll[bool]("!!("+expression+")", chromedp.WithPollingTimeout(limit))); err != nil {
		b.fail("wait until "+expression, err)
	}
}

func (b *browser) fail(what string, err error) {
	b.Helper()
	text, _ := chromedp.Run(b.ctx, chromedp.Evaluate[string](`document.body.innerText`)) // the first error is more important
	b.Fatalf("%s: %v; the page is:\n%s", what, err, text)
}

func (b *browser) open(path string) {
	b.Helper()
	b.do("open "+path, chromedp.Navigate(b.home+path))
}

func (b *browser) click(label string) {
	b.Helper()
	b.do("click "+label, chromedp.Click(chromedp.CSS(fmt.Sprintf(`button[aria-label=%q]`, label))))
}

// picture writes a screenshot for the documentation if SCREENSHOTS is set.
func (b *browser) picture(name string) {
	b.Helper()
	if os.Getenv("SCREENSHOTS") == "" {
		return
	}
	data, err := chromedp.Run(b.ctx, chromedp.CaptureScreenshot())
	if err == nil {
		data, err = shrink(data)
	}
	if err == nil {
		err = os.WriteFile(filepath.Join("..", "..", "docs", name), data, 0o644)
	}
	if err != nil {
		b.Fatal(err)
	}
}

// shrink reduces a picture to its 256 most frequent colors, so that the file is much smaller.
func shrink(data []byte) ([]byte, error) {
	from, err := png.Decode(bytes.NewReader(data))
	if err != nil {
		return nil, err
	}
	pixels := map[color.Color]int{}
	bounds := from.Bounds()
	for y := bounds.Min.Y; y < bounds.Max.Y; y++ {
		for x := bounds.Min.X; x < bounds.Max.X; x++ {
			pixels[from.At(x, y)]++
		}
	}
	colors := slices.SortedFunc(maps.Keys(pixels), func(a, b color.Color) int { return pixels[b] - pixels[a] })
	to := image.NewPaletted(bounds, colors[:min(len(colors), 256)])
	draw.Draw(to, bounds, from, bounds.Min, draw.Src)
	var out bytes.Buffer
	err = (&png.Encoder{CompressionLevel: png.BestCompression}).Encode(&out, to)
	return out.Bytes(), err
}

// faultsOfPage returns what makes a page hard to use with a keyboard, with a screen reader or in a narrow window.
const faultsOfPage = `[
	document.querySelectorAll('h1').length === 1 || 'not one h1',
	[...document.querySelectorAll('table')].every(t => t.caption) || 'a table without a caption',
	[...document.querySelectorAll('button, a')].every(e => e.getAttribute('aria-label') || e.textContent.trim()) || 'a control without a name',
	[...document.querySelectorAll('input, select')].every(e => e.labels.length) || 'a field without a label',
	new Set([...document.querySelectorAll('[id]')].map(e => e.id)).size === document.querySelectorAll('[id]').length || 'an id occurs twice',
	document.documentElement.scrollWidth <= innerWidth || 'wider than the window',
].filter(f => f !== true).join(', ')`

// leaderOfPage is the id of the leader on the page of a partition.
const leaderOfPage = `[...document.querySelectorAll('#replicas ~ * tbody tr')].find(r => r.cells[1].textContent === 'leader')?.cells[0].textContent`

// TestConsole opens every page, kills a leader with a click, and waits until the pages show the failover.
func TestConsole(t *testing.T) {
	b := newBrowser(t)
	admin := newAdmin(t)
	createTopic(t, admin, "orders", 6)
	if err := franzProduce(t.Context(), "orders", []string{"a", "b", "c"}); err != nil {
		t.Fatal(err)
	}
	received := make(chan string, 3)
	leave := franzJoin(t, "billing", "orders", func(value string) { received <- value })
	for range 3 {
		<-received
	}
	for list, name := range map[string]string{"topics": "orders", "groups": "billing"} { // the console's data can be some seconds old
		b.open(list)
		b.wait(fmt.Sprintf(`document.querySelector('a[href="/%s/%s"]')`, list, name))
	}
	for path, heading := range map[string]string{
		"": "Overview", "topics": "Topics", "topics/orders": "orders", "topics/orders/0": "orders-0", "groups": "Groups", "groups/billing": "billing",
		"timeline": "Timeline", "inject": "Faults",
	} {
		b.open(path)
		b.wait(fmt.Sprintf(`document.querySelector('h1')?.textContent.startsWith(%q)`, heading))
		for _, width := range []int64{360, 1280} {
			b.do("resize", chromedp.EmulateViewport(width, 900))
			if found := b.get(faultsOfPage); found != "" {
				t.Errorf("page /%s, width %d: %s", path, width, found)
			}
		}
	}
	leave()
	b.open("")
	b.wait(`document.querySelector('[aria-label="Kill node 1"]')`)
	b.picture("console-healthy.png")

	b.open("topics/orders/0")
	leader := b.get(leaderOfPage)
	b.open("")
	b.click("Kill node " + leader)
	b.wait(fmt.Sprintf(`document.querySelector('#broker-%s .badge').textContent.startsWith('fenced')`, leader))
	b.wait(fmt.Sprintf(`document.querySelector('[aria-label="Restart node %s"]')`, leader))
	b.wait(fmt.Sprintf(`document.activeElement.closest('#broker-%s')`, leader)) // the focus stays where it was
	b.picture("console-failover.png")
	b.open("timeline")
	b.wait(`document.querySelector('#failovers')`)
	b.open("topics/orders/0")
	b.wait(fmt.Sprintf(leaderOfPage+` !== %q`, leader))

	b.open("inject")
	b.click("End all faults")
	b.wait(`!document.querySelector('#active') && !document.querySelector('#nodes + * .bad')`)
	b.click("Cut node 2 off from all others")
	b.wait(`document.querySelector('.faulty')`)
	if os.Getenv("SCREENSHOTS") != "" { // the session of a node that does not answer ends after 9 seconds
		b.wait(`[...document.querySelectorAll('.events strong')].some(e => e.textContent.startsWith("broker 2's session"))`)
		b.picture("console-cut.png")
	}
	b.click("End all faults")
	b.wait(`!document.querySelector('.faulty')`)
	b.open("")
	b.wait(`[...document.querySelectorAll('.figures dd')].some(d => d.textContent === 'all in sync')`)
	b.mu.Lock()
	for _, e := range b.errors {
		t.Error(e)
	}
	b.mu.Unlock()
	b.otherConsole()
}

// otherConsole kills the node that serves the page. The page then has links to the consoles of other nodes.
func (b *browser) otherConsole() {
	b.Helper()
	own := b.get(`document.querySelector('#controllers ~ * tr:has(th small) th').firstChild.data.trim()`)
	b.click("Kill node " + own)
	b.wait(`!document.querySelector('#lost').hidden`)
	b.do("open another console", chromedp.Click(chromedp.CSS(`#lost a`)))
	restart := fmt.Sprintf(`String(!!document.querySelector('[aria-label="Restart node %s"]'))`, own)
	eventually(b.T, "open the console of another node", func(context.Context) error {
		if found, err := chromedp.Run(b.ctx, chromedp.Evaluate[string](restart)); err != nil || found != "true" {
			return fmt.Errorf("no button that restarts node %s: %w", own, err)
		}
		return nil
	})
	b.click("Restart node " + own)
	b.wait(`document.querySelector('.figures dd').textContent === '3 of 3'`)
}
