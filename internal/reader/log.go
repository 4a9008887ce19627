package reader

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/fsm/record"
	"github.com/quorate/quorate/internal/security"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// LogSource is a [Source] that also has the metadata log and the history of metadata changes. Controllers implement it,
// and brokers do not.
type LogSource interface {
	// ReadLog calls take with each applied entry that has records from from_offset to end, in order, and with each gap
	// between entries. If the oldest entry is newer than from_offset, it returns OFFSET_OUT_OF_RANGE with the oldest
	// offset, unless the request asks for the oldest entry.
	ReadLog(ctx context.Context, r *controllerpb.ReadLogRequest, end image.MetadataOffset, take func(*controllerpb.ReadLogResponse) error) error
	// ReadHistory calls take with a description of the partition, and then with each event of the partition up to the
	// image's offset, in order. It returns UNKNOWN_TOPIC_OR_PARTITION if the partition never existed.
	ReadHistory(ctx context.Context, im *image.Image, r *controllerpb.ReadHistoryRequest, take func(*controllerpb.ReadHistoryResponse) error) error
}

// errNoLog is returned by brokers, because they do not store the metadata log.
var errNoLog = status.Error(codes.Unimplemented, "brokers keep no metadata log; ask a controller")

// ReadLog streams the entries of the metadata log, starting with the requested offset. It ends with the newest entry at
// the time of the request. Only controllers receive the secret fields of records, to fill gaps in their history.
func (s *Server) ReadLog(r *controllerpb.ReadLogRequest, stream grpc.ServerStreamingServer[controllerpb.ReadLogResponse]) error {
	source, ok := s.source.(LogSource)
	if !ok {
		return errNoLog
	}
	im, err := s.source.Read(stream.Context(), r.GetOptions())
	if err != nil {
		return err
	}
	end := im.Offset()
	if r.ToOffset != nil {
		end = min(end, image.MetadataOffset(r.GetToOffset()))
	}
	redact := !security.CallerOf(stream.Context()).Node.Controller
	return source.ReadLog(stream.Context(), r, end, func(piece *controllerpb.ReadLogResponse) (err error) {
		if frame := piece.GetEntry(); frame != nil && redact {
			if frame.Entry, err = record.RedactEntry(frame.GetEntry()); err != nil {
				return status.Errorf(codes.Internal, "entry at metadata offset %d: %v", frame.GetBaseOffset(), err)
			}
		}
		return stream.Send(piece)
	})
}

// Watch refuses the request. A controller replaces this method.
func (s *Server) Watch(*controllerpb.WatchRequest, grpc.ServerStreamingServer[controllerpb.WatchResponse]) error {
	return errNoLog
}

// ReadHistory streams the metadata changes of one partition, up to the time of the request.
func (s *Server) ReadHistory(r *controllerpb.ReadHistoryRequest, stream grpc.ServerStreamingServer[controllerpb.ReadHistoryResponse]) error {
	source, ok := s.source.(LogSource)
	if !ok {
		return errNoLog
	}
	im, err := s.source.Read(stream.Context(), r.GetOptions())
	if err != nil {
		return err
	}
	return source.ReadHistory(stream.Context(), im, r, stream.Send)
}
