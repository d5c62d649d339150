package nemcongrpc

import (
	"context"
	"database/sql"
	"net/http"
	"net/url"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/tap"
	"nemcon.invalid/nemcon"
)

// ServerOptions run each unary call that has a ticket in one transaction of db, as [nemcon.Middleware] does with a
// request. They take the server's only tap handle.
func ServerOptions(db *sql.DB) []grpc.ServerOption {
	return []grpc.ServerOption{
		grpc.InTapHandle(answerProbe),
		grpc.ChainUnaryInterceptor(joining(nemcon.Middleware(db))),
		grpc.ChainStreamInterceptor(interceptStream),
	}
}

// answerProbe is a tap, since a call without a message reaches no interceptor.
func answerProbe(ctx context.Context, call *tap.Info) (context.Context, error) {
	if slices.Contains(call.Header.Get(ticketKey), "probe") {
		return ctx, status.Error(codes.InvalidArgument, refusedTicket+" This is no ticket.")
	}
	return ctx, nil
}

func joining(middleware func(http.Handler) http.Handler) grpc.UnaryServerInterceptor {
	return func(ctx context.Context, request any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (reply any, err error) {
		own := 0
		handler := func(response http.ResponseWriter, call *http.Request) {
			reply, err = handle(call.Context(), request)
			own = statusOf(status.Code(err))
			response.WriteHeader(own)
		}
		given, _ := metadata.FromIncomingContext(ctx)
		call := &http.Request{Method: http.MethodPost, URL: &url.URL{Path: info.FullMethod}, Header: headerOf(given)}
		answer := &head{header: http.Header{}}
		middleware(http.HandlerFunc(handler)).ServeHTTP(answer, call.WithContext(ctx))
		trailer, failure := metadataOf(answer.header), answer.header.Get(failureKey)
		if err != nil && own < http.StatusInternalServerError && failure == "" && call.Header.Get(ticketKey) != "" {
			// The work is prepared and the ticket used up, so gRPC's retry with it could only abort the transaction.
			trailer.Set("grpc-retry-pushback-ms", "-1")
		}
		_ = grpc.SetTrailer(ctx, trailer)
		switch answer.status {
		case own:
			return reply, err
		case http.StatusBadRequest:
			return nil, status.Error(codes.InvalidArgument, failure)
		case http.StatusForbidden:
			return nil, status.Error(codes.PermissionDenied, failure)
		}
		return nil, status.Error(codes.Internal, failure)
	}
}

func interceptStream(server any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
	given, _ := metadata.FromIncomingContext(stream.Context())
	if len(given.Get(ticketKey)) == 0 {
		return handle(server, plainStream{stream, nemcon.Outside(stream.Context())})
	}
	failure := "INVALID_REQUEST " + info.FullMethod + " is a stream, and only unary calls can join a transaction."
	stream.SetTrailer(metadata.Pairs(failureKey, failure))
	return status.Error(codes.Internal, failure)
}

// A plainStream has a context that an enlisted database accepts.
type plainStream struct {
	grpc.ServerStream
	ctx context.Context
}

func (s plainStream) Context() context.Context { return s.ctx }

// A head is a response without a body.
type head struct {
	header http.Header
	status int
}

func (h *head) Header() http.Header { return h.header }

func (h *head) WriteHeader(status int) { h.status = status }

func (h *head) Write(data []byte) (int, error) { return len(data), nil }
