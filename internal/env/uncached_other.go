//go:build !linux

package env

const directFlag = 0
