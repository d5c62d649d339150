package invalid.nemcon;

import java.util.List;
import org.reactivestreams.Publisher;
import org.springframework.beans.factory.DisposableBean;
import org.springframework.beans.factory.InitializingBean;
import org.springframework.http.HttpMethod;
import org.springframework.web.reactive.function.client.ClientRequest;
import org.springframework.web.reactive.function.client.ClientResponse;
import org.springframework.web.reactive.function.client.ExchangeFilterFunction;
import org.springframework.web.reactive.function.client.ExchangeFunction;
import org.springframework.web.reactive.function.client.WebClient;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Hooks;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Schedulers;
import reactor.util.context.Context;

/**
 * Lets the calls of a WebClient join their transaction. A call that follows another one begins in a
 * thread of the client, so the scope travels in Reactor's context, from the thread that subscribes.
 */
final class WebClientCalls implements InitializingBean, DisposableBean {
  private static final ExchangeFilterFunction FILTER =
      (request, next) ->
          Mono.deferContextual(
              context -> exchange(context.getOrDefault(Scope.class, null), request, next));

  private final String hookName = toString();

  @Override
  public void afterPropertiesSet() {
    Hooks.onLastOperator(hookName, WebClientCalls::withScope);
  }

  @Override
  public void destroy() {
    Hooks.resetOnLastOperator(hookName);
  }

  /** Returns the object, or a copy of a client, with the filter if it is a client or a builder. */
  static Object adapt(Object given) {
    if (given instanceof WebClient.Builder builder) {
      builder.filters(filters -> {
        if (!filters.contains(FILTER)) {
          filters.add(FILTER);
        }
      });
    } else if (given instanceof WebClient client && HttpClients.isOfSpring(client)) {
      return ((WebClient.Builder) adapt(client.mutate())).build();
    }
    return given;
  }

  private static Mono<ClientResponse> exchange(
      Scope subscriber, ClientRequest request, ExchangeFunction next) {
    var call =
        Call.begin(
            subscriber,
            request.headers()::getFirst,
            request.method().name(),
            List.of(request.url()));
    if (call == null) {
      return next.exchange(request);
    }
    var sending =
        Mono.defer(() ->
                next.exchange(
                    ClientRequest.from(request)
                        .headers(headers -> call.headers().forEach(headers::set))
                        .build()))
            .doOnNext(response -> call.noteResponse(headOf(response)));
    if (!call.needsTicket()) {
      return sending;
    }
    return Mono.fromRunnable(call::takeTicket)
        .subscribeOn(Schedulers.boundedElastic())
        .then(Mono.defer(() -> call.needsProbe() ? probe(call, request, next) : Mono.empty()))
        .then(sending)
        .doOnError(call::noteError)
        // For Redirects.
        .contextWrite(Context.of(Call.class, call));
  }

  private static Mono<Void> probe(Call call, ClientRequest request, ExchangeFunction next) {
    var probe =
        ClientRequest.create(HttpMethod.HEAD, request.url())
            .attributes(attributes -> attributes.putAll(request.attributes()))
            .cookies(cookies -> cookies.putAll(request.cookies()));
    request
        .headers()
        .forEach((name, values) -> {
          if (!Call.isOfBody(name)) {
            probe.header(name, values.toArray(String[]::new));
          }
        });
    return next.exchange(
            probe.headers(headers -> call.probeHeaders().forEach(headers::set)).build())
        .flatMap(
            response -> response.releaseBody().doOnSuccess(_ -> call.noteProbe(headOf(response))));
  }

  private static Call.Head headOf(ClientResponse response) {
    return new Call.Head(
        response.statusCode().value(), response.headers().asHttpHeaders()::getFirst);
  }

  private static Publisher<Object> withScope(Publisher<Object> publisher) {
    var scope = Scope.current();
    if (scope == null) {
      return publisher;
    }
    return switch (publisher) {
      case Mono<Object> mono -> mono.contextWrite(context -> with(scope, context));
      case Flux<Object> flux -> flux.contextWrite(context -> with(scope, context));
      default -> publisher;
    };
  }

  /**
   * An inner subscription stays with the request of the outer one, in whichever thread it begins.
   */
  private static Context with(Scope scope, Context context) {
    return context.hasKey(Scope.class) ? context : context.put(Scope.class, scope);
  }
}
