// Package outside tests Quorate as another module sees it: without internal packages.
package outside
