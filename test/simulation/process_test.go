//go:build simulation

package simulation

import (
	"fmt"
	"runtime/debug"
	"syscall"
	"time"
	_ "unsafe" // for go:linkname

	"google.golang.org/grpc"
)

const (
	// processorMax is the processor time after which a run counts as endless. Real time would depend on the machine's load.
	processorMax = time.Minute
	// checksMax is the number of checks, one each second, after which a run that uses no processor time counts as blocked.
	checksMax = 7200
	// windowBytes is the size of the flow-control windows of gRPC.
	windowBytes = 1 << 20
	// bufferBytes is the size of the buffers of a gRPC connection.
	bufferBytes = 4 << 10
	// gcPercent lets a process use about 300 MB.
	gcPercent = 300
)

//go:linkname globalDialOptions google.golang.org/grpc.globalDialOptions
var globalDialOptions []grpc.DialOption

//go:linkname globalServerOptions google.golang.org/grpc.globalServerOptions
var globalServerOptions []grpc.ServerOption

// tuneProcess saves processor time. Without static windows, gRPC measures the bandwidth with a ping after almost every
// message.
func tuneProcess() {
	globalDialOptions = append(globalDialOptions, grpc.WithStaticStreamWindowSize(windowBytes), grpc.WithStaticConnWindowSize(windowBytes),
		grpc.WithReadBufferSize(bufferBytes), grpc.WithWriteBufferSize(bufferBytes))
	globalServerOptions = append(globalServerOptions, grpc.StaticStreamWindowSize(windowBytes), grpc.StaticConnWindowSize(windowBytes),
		grpc.ReadBufferSize(bufferBytes), grpc.WriteBufferSize(bufferBytes))
	debug.SetGCPercent(gcPercent)
}

// watchProcess ends the process with the stacks of all goroutines if the run does not end.
func watchProcess() {
	var used time.Duration
	for n := 0; n < checksMax && used < processorMax; n++ {
		<-time.After(time.Second)
		var usage syscall.Rusage
		if syscall.Getrusage(syscall.RUSAGE_SELF, &usage) == nil {
			used = time.Duration(usage.Utime.Nano())
		}
	}
	debug.SetTraceback("all")
	panic(fmt.Sprintf("the run has not ended after %v of processor time", used))
}
