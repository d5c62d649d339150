package invalid.nemcon;

import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.ClientInterceptor;
import io.grpc.ForwardingClientCall;
import io.grpc.ForwardingClientCallListener;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import java.net.URI;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;

/** Lets the unary calls of one gRPC channel join their transaction. */
final class GrpcCalls implements ClientInterceptor {
  private final List<String> origins;

  GrpcCalls(String target) {
    origins = originsOf(target);
  }

  /** Takes a target such as bank:50051, dns:///bank:50051 or static://one:50051,two:50051. */
  static List<String> originsOf(String target) {
    var places = target.replaceAll("^(dns|ipv4):|/$", "").replaceFirst("^.*/", "");
    return Arrays.stream(places.split(","))
        .map(place ->
            "grpc://" + (place.matches("[\\w.:-]+|\\[[\\w:.]+](:\\d+)?") ? place : escaped(place)))
        .toList();
  }

  static String refusalOfStream(MethodDescriptor<?, ?> method) {
    return method.getFullMethodName()
        + " is a stream, and only unary calls can join a transaction.";
  }

  @Override
  public <Q, R> ClientCall<Q, R> interceptCall(
      MethodDescriptor<Q, R> method, CallOptions options, Channel next) {
    var scope = Scope.current();
    // Health indicators ask from threads of their own.
    if (scope == null && method.getFullMethodName().startsWith("grpc.health.")) {
      return next.newCall(method, options);
    }
    return new ForwardingClientCall.SimpleForwardingClientCall<>(next.newCall(method, options)) {
      @Override
      public void start(Listener<R> listener, Metadata given) {
        var path = "/" + escaped(method.getFullMethodName()).replace("%2F", "/");
        var addresses = origins.stream().map(origin -> URI.create(origin + path)).toList();
        var call = Call.begin(scope, Grpc.headersOf(given), "POST", addresses);
        if (call == null) {
          super.start(listener, given);
          return;
        }
        if (call.needsTicket() && method.getType() != MethodDescriptor.MethodType.UNARY) {
          throw scope
              .part()
              .refuseUnchecked(refusalOfStream(method) + " Call it within Nemcon.outside.");
        }
        var own = withoutTicket(given);
        call.takeTicket();
        if (call.needsProbe()) {
          // The executor of a blocking stub runs nothing before this method returns.
          var probe = next.newCall(method, options.withExecutor(Runnable::run));
          call.noteProbe(probe(probe, Grpc.with(own, call.probeHeaders())));
        }
        super.start(noting(call, listener), Grpc.with(own, call.headers()));
      }
    };
  }

  /** A handler may pass on the metadata of its own request. */
  private static Metadata withoutTicket(Metadata given) {
    var own = new Metadata();
    own.merge(given);
    for (var name : List.of(Call.TICKET_HEADER, "Nemcon-Call", Scope.CONTEXT_HEADER)) {
      own.discardAll(Grpc.keyOf(name));
    }
    return own;
  }

  /** Sends the call without a message, so that a server without nemcon runs no handler either. */
  private static <R> Call.Head probe(ClientCall<?, R> probe, Metadata headers) {
    var ended = new CompletableFuture<Call.Head>();
    probe.start(
        new ClientCall.Listener<>() {
          @Override
          public void onClose(Status status, Metadata trailers) {
            ended.complete(headOf(status, trailers));
          }
        },
        headers);
    probe.request(2);
    probe.halfClose();
    return ended.join();
  }

  private static <R> ClientCall.Listener<R> noting(Call call, ClientCall.Listener<R> listener) {
    return new ForwardingClientCallListener.SimpleForwardingClientCallListener<>(listener) {
      @Override
      public void onClose(Status status, Metadata trailers) {
        call.noteResponse(headOf(status, trailers));
        super.onClose(status, trailers);
      }
    };
  }

  /** A server in Go can't add a trailer to its answer to a probe. */
  private static Call.Head headOf(Status status, Metadata trailers) {
    var text = Objects.toString(status.getDescription(), "");
    var header = Grpc.headersOf(trailers);
    var isProof = text.startsWith("TICKET_REFUSED");
    return new Call.Head(
        Grpc.statusOf(status),
        name -> isProof && name.equalsIgnoreCase(Failure.HEADER) ? text : header.apply(name));
  }

  private static String escaped(String text) {
    return text.isEmpty() ? "-" : URLEncoder.encode(text, StandardCharsets.UTF_8);
  }
}
