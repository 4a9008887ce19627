package console

import (
	"bytes"
	"context"
	"crypto/sha256"
	"embed"
	"encoding/base64"
	"fmt"
	"html/template"
	"net/http"
	"reflect"
	"strconv"
	"sync"
	"time"

	"github.com/quorate/quorate/cmd/quorate/inspect"
	"github.com/quorate/quorate/internal/security"
)

//go:embed assets
var assets embed.FS

// pagesMax limits the number of pages that are kept. A page is kept until newer facts are available.
const pagesMax = 100

// templates contains one template for each page, with the layout of all pages.
var templates = parseTemplates("overview", "topics", "topic", "partition", "groups", "group", "timeline", "faults", "error")

func parseTemplates(names ...string) map[string]*template.Template {
	functions := template.FuncMap{"size": inspect.Size, "ids": inspect.IDs, "count": count, "period": period}
	out := map[string]*template.Template{}
	for _, name := range names {
		out[name] = template.Must(template.New("layout.html").Funcs(functions).ParseFS(assets, "assets/layout.html", "assets/"+name+".html"))
	}
	return out
}

// count returns a number with a noun, for example "1 broker" or "3 brokers".
func count(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return digits(int64(n)) + " " + noun + "s"
}

// digits returns a number with a thin space between each three digits.
func digits(n int64) string {
	s := strconv.FormatInt(n, 10)
	for i := len(s) - 3; i > 0 && s[i-1] != '-'; i -= 3 {
		s = s[:i] + "\u2009" + s[i:]
	}
	return s
}

// period returns a number of minutes as text.
func period(minutes int) string {
	if minutes%60 == 0 {
		return count(minutes/60, "hour")
	}
	return count(minutes, "minute")
}

// layout is the data of the parts that all pages have.
type layout struct {
	Page, Title string
	Node        int
	Cluster     string
	Health      health
	Consoles    []link
	Faults      bool // whether the cluster accepts faults
	Data        any
}

// health is the state of the cluster in one line.
type health struct {
	Level string // ok, warn or bad
	Text  string
}

type link struct{ Text, URL string }

// errNotFound is the error of a view whose object does not exist.
type errNotFound string

func (e errNotFound) Error() string { return string(e) }

// errUnavailable is the error of a view that needs an answer of the cluster.
type errUnavailable string

func (e errUnavailable) Error() string { return string(e) }

// query is a request for a page.
type query struct {
	*http.Request
	facts *facts
	// memo belongs to the address of the page. A view can keep data in it that is expensive to read, with the metadata
	// offset for which it is valid.
	memo *memo
	// faults is nil if the browser may not inject faults.
	faults *faultState
}

type memo struct {
	lineage int32
	offset  int64
	until   time.Time // for data that does not depend on the metadata
	data    any
}

// view returns the title and the data of a page.
type view func(q *query) (title string, data any, err error)

// pages contains the rendered pages. All browsers that show the same page share it.
type pages struct {
	mu  sync.Mutex
	all map[pageKey]*rendered
}

// pageKey contains everything on which the content of a page depends, except the facts.
type pageKey struct {
	uri, token string
	// caller and login are set for the pages of groups, which depend on the rights of the viewer.
	caller security.Caller
	login  string
}

type rendered struct {
	mu     sync.Mutex // held while the page is rendered
	memo   memo
	facts  *facts
	status int
	body   []byte
	etag   string
}

func (p *pages) get(key pageKey) *rendered {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.all == nil || len(p.all) >= pagesMax {
		p.all = map[pageKey]*rendered{}
	}
	if p.all[key] == nil {
		p.all[key] = &rendered{}
	}
	return p.all[key]
}

// page returns a handler that serves a page. A browser that already has the same content receives status 304.
func (c *Console) page(name string, v view) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		key := pageKey{uri: r.URL.RequestURI(), token: r.Header.Get(TokenHeader)}
		if viewer := ViewerOf(r.Context()); name == "groups" || name == "group" {
			key.caller, key.login = viewer.Caller, viewer.Login.User
		}
		page, f := c.pages.get(key), c.current(r.Context())
		page.mu.Lock()
		if c.isOutdated(name, page.facts, f) {
			page.render(name, c.layout(name, f), v, &query{r, f, &page.memo, c.readFaults(r)})
		}
		status, body, etag := page.status, page.body, page.etag
		page.mu.Unlock()
		h := w.Header()
		h.Set("ETag", etag)
		h.Set("Cache-Control", "private, no-cache")
		h.Set("Vary", "Authorization, "+TokenHeader)
		if r.Header.Get("If-None-Match") == etag {
			w.WriteHeader(http.StatusNotModified)
			return
		}
		h.Set("Content-Type", "text/html; charset=utf-8")
		h.Set("Content-Length", strconv.Itoa(len(body)))
		w.WriteHeader(status)
		_, _ = w.Write(body) // the browser may have closed the connection
	}
}

// isOutdated reports whether a page that was rendered from old facts must be rendered again. The pages of topics are the
// largest ones, and change only with the metadata or the layout.
func (c *Console) isOutdated(name string, old, now *facts) bool {
	if old != nil && old.maps == now.maps && (name == "topics" || name == "topic") {
		return !reflect.DeepEqual(c.layout(name, old), c.layout(name, now))
	}
	return old != now
}

func (p *rendered) render(name string, l layout, v view, q *query) {
	p.facts, p.status = q.facts, http.StatusOK
	var err error
	// Other requests for the page need the result also if this one is cancelled.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(q.Context()), readTimeout)
	defer cancel()
	q.Request = q.WithContext(ctx)
	if l.Title, l.Data, err = v(q); err != nil {
		p.status, l.Title, l.Data, name = http.StatusServiceUnavailable, "Not available", err.Error(), "error"
		if _, missing := err.(errNotFound); missing {
			p.status, l.Title = http.StatusNotFound, "Not found"
		}
	}
	var out bytes.Buffer
	if err := templates[name].Execute(&out, l); err != nil {
		p.status = http.StatusInternalServerError
		out.Reset()
		fmt.Fprintf(&out, "The page cannot be rendered: %s", template.HTMLEscapeString(err.Error()))
	}
	sum := sha256.Sum256(out.Bytes())
	p.body, p.etag = out.Bytes(), `"`+base64.RawURLEncoding.EncodeToString(sum[:12])+`"`
}

// layout returns the data that all pages have.
func (c *Console) layout(name string, f *facts) layout {
	l := layout{Page: name, Node: c.cfg.NodeID, Cluster: c.cfg.ClusterID, Health: healthOf(f), Faults: c.cfg.Faults != nil}
	if f.status == nil {
		return l
	}
	scheme := "http://"
	if c.cfg.HTTPS {
		scheme = "https://"
	}
	for _, b := range f.status.Brokers {
		r := b.GetRegistration()
		if a := inspect.Address(r, "HTTP"); a != "" && int(r.GetBrokerId()) != c.cfg.NodeID {
			l.Consoles = append(l.Consoles, link{strconv.Itoa(int(r.GetBrokerId())), scheme + a + "/"})
		}
	}
	return l
}

func healthOf(f *facts) health {
	switch {
	case f.status == nil:
		return health{"bad", f.problem}
	case len(f.status.Attention) == 0:
		return health{"ok", "healthy"}
	case f.status.Quorum.Active < 0 || f.status.Partitions.Leaderless > 0:
		return health{"bad", count(len(f.status.Attention), "problem")}
	}
	return health{"warn", count(len(f.status.Attention), "problem")}
}

// assetHandler serves the style sheet, the script and the icon.
func assetHandler() http.Handler {
	files := http.FileServerFS(assets)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/assets/console.css", "/assets/console.js", "/assets/icon.svg":
			w.Header().Set("Cache-Control", "no-cache")
			files.ServeHTTP(w, r)
		default:
			http.NotFound(w, r)
		}
	})
}
