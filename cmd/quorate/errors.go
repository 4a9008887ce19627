package main

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorate/quorate/broker/metadata"
	"github.com/quorate/quorate/cmd/quorate/node"
	"github.com/quorate/quorate/internal/client"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	"github.com/quorate/quorate/quorum/raftnode"
)

// Exit codes.
const (
	exitDone        = 0
	exitRefused     = 1
	exitUsage       = 2
	exitUnavailable = 3
)

// Kafka's names of two error codes that the cluster never returns. Only this program uses them.
const (
	codeUsage   = "INVALID_REQUEST"
	codeUnknown = "UNKNOWN_SERVER_ERROR"
)

// failure is an error as the program prints it, with the exit code of the program.
type failure struct {
	code      string
	message   string
	retriable bool
	exit      int
}

func (f *failure) Error() string { return f.code + ": " + f.message }

// usage returns the failure for a wrong command line. The method report adds a reference to the help text.
func usage(err error) error {
	return &failure{code: codeUsage, message: controllerpb.Cut(plain(err.Error()), messageMax), exit: exitUsage}
}

// plain removes the names of Go packages from an error message.
func plain(message string) string {
	return withoutPackages(strings.Replace(message, "image: not a uuid: ", "", 1))
}

func withoutPackages(message string) string { return packageNames.ReplaceAllString(message, "") }

// packageNames matches the names of this program's packages at the start of an error message, for example "quorum: ".
var packageNames = regexp.MustCompile(`^(?:(?:broker|metadata|replicas|lifecycle|recovery|fsm|quorum|eventloop|metadatastream|raftnode|client|controller|node): )+`)

// timeoutError is the cause with which a command's context ends after --timeout.
type timeoutError struct{}

func (timeoutError) Error() string        { return "no answer within --timeout" }
func (timeoutError) Is(target error) bool { return target == context.DeadlineExceeded }

// withoutStatus returns the text of err without the gRPC status at its end. If err has no other text, it returns the
// message of the status.
func withoutStatus(err error) string {
	var s interface {
		error
		GRPCStatus() *status.Status
	}
	if !errors.As(err, &s) {
		return err.Error()
	}
	if text := strings.TrimSuffix(strings.TrimSuffix(err.Error(), s.Error()), ": "); text != "" {
		return text
	}
	return s.GRPCStatus().Message()
}

// messageMax is the maximum length in bytes of a message about a wrong command line. The message may contain an
// argument of any length.
const messageMax = 2000

// refused returns the failure for a request that the cluster or this program has refused. code is one of Kafka's error
// codes.
func refused(code controllerpb.ErrorCode, format string, args ...any) *failure {
	return &failure{code: code.KafkaName(), message: fmt.Sprintf(format, args...), retriable: code.Retriable(), exit: exitRefused}
}

// unavailable returns the failure for a request that has no result, for example because of a timeout. The failure is
// always marked as retriable, even if Kafka does not define code as retriable.
func unavailable(code controllerpb.ErrorCode, format string, args ...any) *failure {
	f := refused(code, format, args...)
	f.exit, f.retriable = exitUnavailable, true
	return f
}

// itemFailure converts the error in one item of a response. It returns nil if the item succeeded.
func itemFailure(e *controllerpb.Error) *failure {
	if e == nil || e.GetCode() == controllerpb.ErrorCode_ERROR_CODE_UNSPECIFIED {
		return nil
	}
	return refused(e.GetCode(), "%s", e.GetMessage())
}

// explain converts any error into the failure that the program prints.
func explain(err error) *failure {
	var f *failure
	if errors.As(err, &f) {
		return f
	}
	if r, ok := client.AsRefusal(err); ok {
		if r.OutcomeUnknown || r.Code == controllerpb.ErrorCode_ERROR_CODE_NOT_CONTROLLER {
			return unavailable(r.Code, "%s%s", r.Message, outcomeText(r.OutcomeUnknown))
		}
		return refused(r.Code, "%s", r.Message)
	}
	var directory *node.DirectoryError
	var config *node.ConfigError
	var state *raftnode.StateError
	var silent *client.NoAnswerError
	var none *client.NoControllerError
	switch {
	case errors.As(err, &state):
		return local(controllerpb.ErrorCode_ERROR_CODE_KAFKA_STORAGE_ERROR, errors.New(withoutPackages(state.Error())))
	case errors.As(err, &directory):
		return local(controllerpb.ErrorCode_ERROR_CODE_KAFKA_STORAGE_ERROR, err)
	case errors.As(err, &config):
		return local(controllerpb.ErrorCode_ERROR_CODE_INVALID_CONFIG, err)
	case errors.As(err, &silent):
		return unavailable(controllerpb.ErrorCode_ERROR_CODE_REQUEST_TIMED_OUT, "%s did not answer%s", silent.Address, outcomeText(silent.OutcomeUnknown))
	case errors.As(err, &none):
		return unavailable(controllerpb.ErrorCode_ERROR_CODE_NOT_CONTROLLER,
			"no active controller: %v; nothing was changed; quorate quorum status shows which controllers answer; check --controllers, --cluster or QUORATE_CONTROLLERS, or increase --timeout", none.Reason)
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return unavailable(controllerpb.ErrorCode_ERROR_CODE_REQUEST_TIMED_OUT, "%v", err)
	case errors.Is(err, metadata.ErrForeignCluster):
		return local(controllerpb.ErrorCode_ERROR_CODE_INCONSISTENT_CLUSTER_ID, errors.New(plain(err.Error())))
	case errors.Is(err, metadata.ErrNewLineage):
		return local(controllerpb.ErrorCode_ERROR_CODE_STALE_BROKER_EPOCH, errors.New(withoutPackages(err.Error())))
	case errors.Is(err, syscall.EADDRINUSE), errors.Is(err, syscall.EADDRNOTAVAIL):
		return local(controllerpb.ErrorCode_ERROR_CODE_INVALID_CONFIG, err)
	}
	if errors.Is(err, raftnode.ErrStoreFailed) || errors.Is(err, raftnode.ErrStoreHangs) {
		return local(controllerpb.ErrorCode_ERROR_CODE_KAFKA_STORAGE_ERROR, errors.New(plain(err.Error())))
	}
	if disk, ok := node.OfDisk(err); ok {
		return local(controllerpb.ErrorCode_ERROR_CODE_KAFKA_STORAGE_ERROR, disk)
	}
	if s, ok := status.FromError(err); ok {
		switch s.Code() {
		case codes.Unavailable, codes.DeadlineExceeded, codes.Canceled:
			return unavailable(controllerpb.ErrorCode_ERROR_CODE_REQUEST_TIMED_OUT, "%s", plain(withoutStatus(err)))
		case codes.Unimplemented:
			return refused(controllerpb.ErrorCode_ERROR_CODE_UNSUPPORTED_VERSION, "the node does not serve this request: %s", s.Message())
		case codes.Internal:
			if strings.HasPrefix(s.Message(), "grpc: error while marshaling") && strings.HasSuffix(s.Message(), "invalid UTF-8") {
				return refused(controllerpb.ErrorCode_ERROR_CODE_INVALID_REQUEST, "a name or value is not valid UTF-8: convert the text, or encode binary data as Base64")
			}
		}
		return &failure{code: codeUnknown, message: s.Message(), exit: exitRefused}
	}
	return &failure{code: codeUnknown, message: withoutPackages(err.Error()), exit: exitRefused}
}

// local returns the failure for an error in this process, for example in its configuration. The failure is not
// retriable.
func local(code controllerpb.ErrorCode, err error) *failure {
	return &failure{code: code.KafkaName(), message: err.Error(), exit: exitRefused}
}

// outcomeText returns the end of the message about a request without a response. It is a warning if a change may have
// been applied, otherwise it is empty.
func outcomeText(unknown bool) string {
	if unknown {
		return "; the change may or may not have been applied: check before you retry"
	}
	return ""
}

// shown is returned by a command that has already printed its errors. It contains only the exit code.
type shown struct{ exit int }

func (shown) Error() string { return "reported" }

// report prints the error of a command and returns the exit code.
func (a *app) report(c *cobra.Command, err error) int {
	var s shown
	if errors.As(err, &s) {
		return s.exit
	}
	f := explain(err)
	if f.exit == exitUsage && c.HasParent() {
		f.message += "; see " + c.CommandPath() + " --help"
	} else if f.exit == exitUsage {
		f.message += "; see quorate help"
	}
	a.printError(f)
	if a.json() {
		a.print(object{{"error", f.json()}})
	}
	return f.exit
}

func (f *failure) json() object {
	return object{{"code", f.code}, {"message", f.message}, {"retriable", f.retriable}}
}

// printError prints an error to stderr.
func (a *app) printError(f *failure) {
	for line := range strings.SplitSeq("error: "+f.Error(), "\n") {
		fmt.Fprintln(a.stderr, a.printable(line))
	}
}

// finishRead prints the JSON document of a read command, with the first error that the command has printed, or nil. The
// returned error has the exit code of that error. With text output, o is not printed.
func (a *app) finishRead(o object, first *failure) error {
	if first != nil {
		o = append(o, field{"error", first.json()})
	}
	if a.json() {
		a.print(o)
	}
	if first != nil {
		return shown{first.exit}
	}
	return nil
}

// warn prints a warning to stderr.
func (a *app) warn(format string, args ...any) {
	fmt.Fprintln(a.stderr, "warning:", a.printable(fmt.Sprintf(format, args...)))
}
