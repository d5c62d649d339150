package nemcongrpc

import (
	"context"
	"maps"
	"net/http"
	"net/url"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"nemcon.invalid/nemcon"
)

// DialOptions let the unary calls of a client join the transaction of their context. The client's target, without its
// scheme, has to be among the services of [nemcon.Config]. A stream is refused within a transaction.
func DialOptions() []grpc.DialOption {
	return []grpc.DialOption{grpc.WithChainUnaryInterceptor(interceptCall), grpc.WithPerRPCCredentials(nemcon.GRPCGuard{})}
}

func interceptCall(ctx context.Context, method string, request, reply any, channel *grpc.ClientConn,
	invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
	given, _ := metadata.FromOutgoingContext(ctx)
	var ofCall error
	send := func(call *http.Request) (*http.Response, error) {
		all := metadata.Join(given)
		// A handler may pass on the metadata of its own request.
		maps.DeleteFunc(all, func(key string, _ []string) bool { return strings.HasPrefix(key, "nemcon-") })
		outside := metadata.NewOutgoingContext(nemcon.Outside(ctx), metadata.Join(all, metadataOf(call.Header)))
		if call.Method == http.MethodHead {
			return probe(outside, channel, method, reply, options), nil
		}
		var trailer metadata.MD
		ofCall = invoke(outside, method, request, reply, channel, append(options[:len(options):len(options)], grpc.Trailer(&trailer))...)
		return responseOf(ofCall, trailer), nil
	}
	target := channel.Target()
	address := &url.URL{Scheme: "grpc", Host: target[strings.LastIndex(target, "/")+1:], Path: method}
	call := (&http.Request{Method: http.MethodPost, URL: address, Header: headerOf(given)}).WithContext(ctx)
	call.Header.Del(ticketKey)
	call.Header.Del("Traceparent")
	if _, err := nemcon.Transport(roundTripper(send)).RoundTrip(call); err != nil {
		return err
	}
	return ofCall
}

// probe sends the call without a message, so that a server without nemcon runs no handler either.
func probe(ctx context.Context, channel *grpc.ClientConn, method string, reply any, options []grpc.CallOption) *http.Response {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := channel.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true}, method, options...)
	if err != nil {
		return responseOf(err, nil)
	}
	_ = stream.CloseSend()
	err = stream.RecvMsg(reply)
	response := responseOf(err, stream.Trailer())
	if message := status.Convert(err).Message(); strings.HasPrefix(message, refusedTicket) {
		response.Header.Set(failureKey, message)
	}
	return response
}

func responseOf(err error, trailer metadata.MD) *http.Response {
	code := status.Code(err)
	return &http.Response{StatusCode: statusOf(code), Status: code.String(), Header: headerOf(trailer), Body: http.NoBody}
}

type roundTripper func(*http.Request) (*http.Response, error)

func (send roundTripper) RoundTrip(call *http.Request) (*http.Response, error) { return send(call) }
