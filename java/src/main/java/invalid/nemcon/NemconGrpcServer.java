package invalid.nemcon;

import io.grpc.Context;
import io.grpc.ForwardingServerCall;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import io.grpc.ServerInterceptor;
import io.grpc.Status;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.Supplier;

/**
 * The bean by which the unary calls of a gRPC server join their callers' transactions. Spring gRPC
 * takes it by itself. Any other server needs it as its outermost interceptor, which is the last:
 *
 * <pre>{@code
 * ServerBuilder.forPort(port).addService(stock).intercept(nemconGrpcServer).build();
 * }</pre>
 */
public final class NemconGrpcServer implements ServerInterceptor {
  private final ApplicationBeans application;
  private final LateWork lateWork;

  NemconGrpcServer(ApplicationBeans application, LateWork lateWork) {
    this.application = application;
    this.lateWork = lateWork;
  }

  @Override
  public <Q, R> ServerCall.Listener<Q> interceptCall(
      ServerCall<Q, R> call, Metadata headers, ServerCallHandler<Q, R> next) {
    var incoming = new IncomingCall(application, Grpc.headersOf(headers));
    var method = call.getMethodDescriptor();
    var path = "/" + method.getFullMethodName();
    var isUnary = method.getType() == MethodDescriptor.MethodType.UNARY;
    var isProbe = path.startsWith("/grpc.health.") || path.startsWith("/grpc.reflection.");
    return switch (incoming.kind(isUnary && !isProbe, path)) {
      case UNMARKED -> refuse(call, IncomingCall.UNMARKED);
      case PLAIN ->
          new Plain<>(
              incoming.plainScope("POST " + path, _ -> {}), () -> next.startCall(call, headers));
      case PROBE -> refuse(call, IncomingCall.PROOF);
      // Every gRPC call may write.
      case UNTICKETED -> refuse(call, ReadOnlyCall.REFUSAL);
      case JOINED ->
          isUnary
              ? new Joined<>(incoming, call, headers, next)
              : refuse(call, Failure.of("INVALID_REQUEST", GrpcCalls.refusalOfStream(method)));
    };
  }

  private static <Q> ServerCall.Listener<Q> refuse(ServerCall<Q, ?> call, Failure failure) {
    // On Tomcat, gRPC's servlet loses the status of an answer that has only trailers.
    call.sendHeaders(new Metadata());
    call.close(
        statusOf(failure), Grpc.with(new Metadata(), Map.of(Failure.HEADER, failure.header())));
    return new ServerCall.Listener<>() {};
  }

  private static Status statusOf(Failure failure) {
    var status =
        switch (failure.status()) {
          case 400 -> Status.INVALID_ARGUMENT;
          case 403 -> Status.PERMISSION_DENIED;
          default -> Status.INTERNAL;
        };
    return status.withDescription(failure.header());
  }

  /**
   * Each event of a call may come in another thread, and a part belongs to one. So the handler and
   * its interceptors get all their events at once, when the request is complete.
   */
  private final class Joined<Q, R> extends ServerCall.Listener<Q> {
    private final IncomingCall incoming;
    private final ServerCall<Q, R> call;
    private final Metadata headers;
    private final ServerCallHandler<Q, R> next;
    private final List<Q> messages = new ArrayList<>();
    private ServerCall.Listener<Q> handler = new ServerCall.Listener<>() {};

    Joined(
        IncomingCall incoming,
        ServerCall<Q, R> call,
        Metadata headers,
        ServerCallHandler<Q, R> next) {
      this.incoming = incoming;
      this.call = call;
      this.headers = headers;
      this.next = next;
      // The handler refuses a second message.
      call.request(2);
    }

    @Override
    public void onMessage(Q message) {
      messages.add(message);
    }

    @Override
    public void onHalfClose() {
      var part = incoming.open(null).part();
      var held = new Held<>(call);
      incoming.run(scope -> scope.call(() -> handle(held, part)));
      var status = Grpc.statusOf(held.status);
      var trailers =
          Grpc.with(held.trailers, incoming.conclude(status, incoming.reportCalls(status)));
      var effects = incoming.announceEffects();
      var lateEffects = effects == null ? null : lateWork.counted(effects);
      try {
        answer(held, part, trailers);
      } finally {
        // A synchronization may release a lock, or clear a ThreadLocal, of this thread.
        if (lateEffects != null) {
          Context.ROOT.run(lateEffects);
        }
      }
    }

    @Override
    public void onCancel() {
      handler.onCancel();
    }

    @Override
    public void onComplete() {
      handler.onComplete();
    }

    private int handle(Held<Q, R> held, Part part) throws SQLException {
      handler = next.startCall(held, headers);
      // An interceptor may have refused the call.
      for (var message : messages) {
        if (!held.isClosed) {
          handler.onMessage(message);
        }
      }
      if (!held.isClosed) {
        handler.onHalfClose();
      }
      if (!held.isClosed) {
        throw part.refuse(Held.IS_ASYNCHRONOUS);
      }
      if (Context.current().isCancelled()) {
        part.fail(Failure.of("NOT_ACTIVE", "The caller has cancelled its call."));
      }
      return Grpc.statusOf(held.status);
    }

    private void answer(Held<Q, R> held, Part part, Metadata trailers) {
      var failure = part.failure();
      // Headers stop gRPC's retry, whose ticket would be used up. Only a handler's own 5xx may get
      // one, after which its caller runs again.
      if (failure != null || (part.isPrepared() && held.sendings.isEmpty())) {
        call.sendHeaders(new Metadata());
      }
      if (failure != null) {
        var isRepeat =
            failure.text().startsWith("TICKET_REFUSED")
                && headers.containsKey(Grpc.keyOf("grpc-previous-rpc-attempts"));
        call.close(
            statusOf(failure),
            isRepeat ? Grpc.with(trailers, Map.of("nemcon-repeat", "1")) : trailers);
        return;
      }
      held.sendings.forEach(Runnable::run);
      call.close(held.status, trailers);
    }
  }

  /** Keeps the handler's answer until its part has ended. */
  private static final class Held<Q, R>
      extends ForwardingServerCall.SimpleForwardingServerCall<Q, R> {
    static final String IS_ASYNCHRONOUS =
        "A gRPC call with a ticket has to be answered in its handler's thread, since the work of"
            + " other threads can't join.";

    final List<Runnable> sendings = new ArrayList<>();
    Status status = Status.UNKNOWN;
    Metadata trailers = new Metadata();
    boolean isClosed;
    private final Thread thread = Thread.currentThread();

    Held(ServerCall<Q, R> call) {
      super(call);
    }

    @Override
    public void request(int count) {}

    @Override
    public void sendHeaders(Metadata headers) {
      hold(() -> sendings.add(() -> super.sendHeaders(headers)));
    }

    @Override
    public void sendMessage(R message) {
      hold(() -> sendings.add(() -> super.sendMessage(message)));
    }

    @Override
    public void close(Status given, Metadata own) {
      hold(() -> {
        if (isClosed) {
          throw new IllegalStateException("The call is closed already.");
        }
        status = given;
        trailers = own;
        isClosed = true;
      });
    }

    /** The handler's own thread finds the call unanswered, and refuses it. */
    private void hold(Runnable step) {
      if (Thread.currentThread() == thread) {
        step.run();
      }
    }
  }

  /** A call without a ticket. Its handler's own calls commit alone, as a servlet's do. */
  private static final class Plain<Q> extends ServerCall.Listener<Q> {
    private final Scope scope;
    private final ServerCall.Listener<Q> handler;

    Plain(Scope scope, Supplier<ServerCall.Listener<Q>> start) {
      this.scope = scope;
      handler = scope.call(start::get);
    }

    @Override
    public void onMessage(Q message) {
      scope.run(() -> handler.onMessage(message));
    }

    @Override
    public void onHalfClose() {
      scope.run(handler::onHalfClose);
    }

    @Override
    public void onReady() {
      scope.run(handler::onReady);
    }

    @Override
    public void onCancel() {
      scope.run(handler::onCancel);
    }

    @Override
    public void onComplete() {
      scope.run(handler::onComplete);
    }
  }
}
