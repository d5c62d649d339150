package invalid.nemcon;

import jakarta.servlet.FilterChain;
import jakarta.servlet.ServletException;
import jakarta.servlet.ServletRequest;
import jakarta.servlet.ServletRequestEvent;
import jakarta.servlet.ServletRequestListener;
import jakarta.servlet.ServletResponse;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.sql.SQLException;
import java.util.regex.Pattern;

/**
 * The first filter. It runs a request with a ticket as a part, and holds the response until that
 * part is prepared.
 */
final class Middleware implements ServletRequestListener {
  private static final String EFFECTS_ATTRIBUTE = Effects.class.getName();
  private static final Pattern HIDES_STATUS = Pattern.compile("(?i)application/(grpc|connect\\+)");
  private static final Failure HIDDEN_STATUS =
      Failure.of(
          "INVALID_REQUEST",
          "The status of gRPC, gRPC-Web or a stream of Connect can't be read by this filter, so a"
              + " failure would commit. Use unary calls of Connect's own protocol, or a server of"
              + " gRPC.");

  private final ApplicationBeans application;
  private final LateWork lateWork;

  Middleware(ApplicationBeans application, LateWork lateWork) {
    this.application = application;
    this.lateWork = lateWork;
  }

  /**
   * The last filter. It sees a handler's exception on its way to a filter that renders it, as
   * Spring Security does.
   */
  static void watchForException(ServletRequest request, ServletResponse response, FilterChain chain)
      throws IOException, ServletException {
    try {
      chain.doFilter(request, response);
    } catch (IOException | ServletException | RuntimeException error) {
      var part = Scope.joinedPart();
      if (part != null) {
        part.noteException();
      }
      throw error;
    }
  }

  void doFilter(ServletRequest anyRequest, ServletResponse anyResponse, FilterChain chain)
      throws IOException, ServletException {
    var request = (HttpServletRequest) anyRequest;
    var response = (HttpServletResponse) anyResponse;
    if (isGrpc(request)) {
      chain.doFilter(request, response);
      return;
    }
    var call = new IncomingCall(application, request::getHeader);
    switch (call.kind(!Call.SAFE_METHODS.contains(request.getMethod()), request.getRequestURI())) {
      case UNMARKED -> {
        answer(response, IncomingCall.UNMARKED);
        response.getWriter().println(IncomingCall.UNMARKED.text());
      }
      case PROBE -> answer(response, IncomingCall.PROOF);
      case JOINED -> serveJoined(call, request, response, chain);
      case UNTICKETED -> serveReadOnly(request, response, chain);
      default -> serve(plainScope(call, request, response), request, response, chain);
    }
  }

  @Override
  public void requestDestroyed(ServletRequestEvent event) {
    if (event.getServletRequest().getAttribute(EFFECTS_ATTRIBUTE) instanceof Runnable work) {
      work.run();
    }
  }

  static void answer(HttpServletResponse response, Failure failure) {
    response.reset();
    response.setStatus(failure.status());
    response.setHeader(Failure.HEADER, failure.header());
  }

  /** gRPC's servlet hands its calls to other threads, where {@link NemconGrpcServer} joins. */
  private static boolean isGrpc(HttpServletRequest request) {
    var type = request.getContentType();
    if (type == null || !type.startsWith("application/grpc")) {
      return false;
    }
    var name = request.getHttpServletMapping().getServletName();
    var servlet = request.getServletContext().getServletRegistration(name);
    return servlet != null && servlet.getClassName().startsWith("io.grpc.servlet.");
  }

  /** A call with the context of a transaction gets its ticket from the caller's proxy. */
  private static void serveReadOnly(
      HttpServletRequest request, HttpServletResponse response, FilterChain chain)
      throws IOException, ServletException {
    if (!Call.SAFE_METHODS.contains(request.getMethod())) {
      answer(response, ReadOnlyCall.REFUSAL);
      return;
    }
    var call = new ReadOnlyCall(response);
    try {
      serve(new Scope(ReadOnlyCall.CONTEXT, null, call, Origin.NONE), request, response, chain);
    } finally {
      call.end();
    }
  }

  private static void serve(
      Scope scope, HttpServletRequest request, HttpServletResponse response, FilterChain chain)
      throws IOException, ServletException {
    request.setAttribute(Scope.REQUEST_ATTRIBUTE, scope);
    try {
      scope.<Void, Exception>call(() -> {
        chain.doFilter(request, response);
        return null;
      });
    } catch (IOException | ServletException | RuntimeException error) {
      throw error;
    } catch (Exception hidden) {
      throw new ServletException(hidden);
    }
  }

  private static Scope plainScope(
      IncomingCall call, HttpServletRequest request, HttpServletResponse response) {
    // A path's parameters may have the id of a session.
    return call.plainScope(
        request.getMethod() + " " + request.getRequestURI().replaceFirst(";.*", ""),
        id -> response.setHeader("Nemcon-Transaction", id));
  }

  private void serveJoined(
      IncomingCall call,
      HttpServletRequest request,
      HttpServletResponse response,
      FilterChain chain)
      throws IOException {
    if (HIDES_STATUS.matcher(String.valueOf(request.getContentType())).lookingAt()) {
      answer(response, HIDDEN_STATUS);
      return;
    }
    var scope = call.open(new Sessions(request));
    var part = scope.part();
    if (!Tomcat.canDetachResponse(request)) {
      part.effects().locks().forbid();
    }
    var held = new HeldResponse(response);
    var thrown = call.run(_ -> handle(scope, new JoinedRequest(request, part), held, chain));
    var ofCalls = call.reportCalls(held.getStatus());
    part.sessions().settle(scope, held, new Sidecar(application.settings().server()), lateWork);
    var failure = part.failure();
    if (failure != null && !response.isCommitted()) {
      answer(response, failure);
    }
    var status = failure == null ? held.getStatus() : failure.status();
    call.conclude(status, ofCalls).forEach(response::setHeader);
    if (response.isCommitted()) {
      // The part has been rolled back, and another thread will run its work after the decision.
      part.effects().locks().releaseAll();
    }
    var effects = call.announceEffects();
    if (effects != null) {
      runAfterResponse(request, response, status, effects);
    }
    if (failure == null) {
      held.release();
    } else if (response.isCommitted()) {
      // The container then breaks the connection.
      throw new IllegalStateException(failure.text());
    } else if (thrown != null && failure.text().startsWith("OPERATION_FAILED")) {
      // The application's error page answers, as it does without a ticket.
      response.sendError(failure.status());
    }
  }

  private static int handle(
      Scope scope, JoinedRequest request, HeldResponse response, FilterChain chain)
      throws IOException, ServletException, SQLException {
    serve(scope, request, response, chain);
    if (response.getResponse().isCommitted()) {
      throw scope.part().refuse("The response was sent past the filter's wrapper.");
    }
    if (Graphql.hasErrors(response.getContentAsByteArray())) {
      scope.part().noteException();
    }
    return response.getStatus();
  }

  /**
   * Prefers the request's own thread, since a synchronization may release a lock or clear a
   * ThreadLocal of that thread.
   */
  private void runAfterResponse(
      HttpServletRequest request, HttpServletResponse response, int status, Runnable work) {
    if (Tomcat.tryDetachResponse(request, response, status)) {
      request.setAttribute(
          EFFECTS_ATTRIBUTE,
          lateWork.counted(() -> {
            Tomcat.finish(response);
            work.run();
          }));
    } else {
      lateWork.runInAnotherThread(work);
    }
  }
}
