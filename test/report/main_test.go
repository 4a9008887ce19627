package main

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// run has a package that passes with a skipped test, one that fails, one that times out, and one that does not compile.
const run = `go: downloading example.com/m v1.0.0
{"Action":"output","Package":"a","Test":"TestQuiet","Output":"=== RUN   TestQuiet\n"}
{"Action":"output","Package":"a","Test":"TestQuiet","Output":"    a_test.go:5: not shown\n"}
{"Action":"output","Package":"b","Test":"TestBad/case","Output":"    b_test.go:7: got 1, want 2\n"}
{"Action":"pass","Package":"a","Test":"TestQuiet","Elapsed":1}
{"Action":"output","Package":"a","Test":"TestRoot","Output":"    a_test.go:8: an earlier message\n"}
{"Action":"output","Package":"a","Test":"TestRoot","Output":"    a_test.go:9: only root\n"}
{"Action":"output","Package":"a","Test":"TestRoot","Output":"        can mount\n"}
{"Action":"output","Package":"a","Test":"TestRoot","Output":"--- SKIP: TestRoot (0.00s)\n"}
{"Action":"skip","Package":"a","Test":"TestRoot"}
{"Action":"output","Package":"a","Output":"PASS\n"}
{"Action":"output","Package":"a","Output":"ok  \ta\t1.0s\n"}
{"Action":"pass","Package":"a","Elapsed":1}
{"Action":"output","Package":"b","Test":"TestGood","Output":"    b_test.go:3: not shown\n"}
{"Action":"pass","Package":"b","Test":"TestGood","Elapsed":0.5}
{"Action":"fail","Package":"b","Test":"TestBad/case","Elapsed":2}
{"Action":"output","Package":"b","Test":"TestBad","Output":"--- FAIL: TestBad (2.00s)\n"}
{"Action":"fail","Package":"b","Test":"TestBad","Elapsed":2}
{"Action":"output","Package":"b","Output":"FAIL\tb\t2.5s\n"}
{"Action":"fail","Package":"b","Elapsed":2.5}
{"Action":"output","Package":"c","Test":"TestHangs","Output":"panic: test timed out after 1s\n"}
{"Action":"output","Package":"c","Output":"FAIL\tc\t1.0s\n"}
{"Action":"fail","Package":"c","Elapsed":1}
{"ImportPath":"d","Action":"build-output","Output":"d.go:1:1: undefined: x\n"}
{"Action":"output","Package":"e","Output":"?   \te\t[no test files]\n"}
{"Action":"skip","Package":"e"}
{"Action":"output","Package":"f","Test":"TestInterrupted","Output":"    f_test.go:1: still running\n"}`

func TestReport(t *testing.T) {
	var out strings.Builder
	results, err := follow(strings.NewReader(run), &out)
	if err != nil {
		t.Fatal(err)
	}
	summarize(&out, results)
	want := `go: downloading example.com/m v1.0.0
ok  	a	1.0s
    b_test.go:7: got 1, want 2
--- FAIL: TestBad (2.00s)
FAIL	b	2.5s
panic: test timed out after 1s
FAIL	c	1.0s
d.go:1:1: undefined: x
?   	e	[no test files]
    f_test.go:1: still running
slowest of 3 tests:
     2.0 s  b TestBad
     1.0 s  a TestQuiet
     0.5 s  b TestGood
skipped tests: 1
  a TestRoot: only root can mount
failed:
  b TestBad/case
  b TestBad
  b
  c
`
	if diff := cmp.Diff(want, out.String()); diff != "" {
		t.Error(diff)
	}
}
