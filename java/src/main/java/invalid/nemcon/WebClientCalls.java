package invalid.nemcon;

import org.reactivestreams.Publisher;
import org.springframework.beans.factory.DisposableBean;
import org.springframework.beans.factory.InitializingBean;
import org.springframework.boot.webclient.WebClientCustomizer;
import org.springframework.web.reactive.function.client.ClientRequest;
import org.springframework.web.reactive.function.client.ClientResponse;
import org.springframework.web.reactive.function.client.ExchangeFunction;
import org.springframework.web.reactive.function.client.WebClient;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Hooks;
import reactor.core.publisher.Mono;
import reactor.util.context.Context;

/**
 * Copies a request's context to the calls of a WebClient. A call that follows another one begins in
 * a thread of the client, so the scope travels in Reactor's context, from the thread that
 * subscribes.
 */
final class WebClientCalls implements WebClientCustomizer, InitializingBean, DisposableBean {
  private final String hookName = toString();

  @Override
  public void afterPropertiesSet() {
    Hooks.onLastOperator(hookName, WebClientCalls::withScope);
  }

  @Override
  public void destroy() {
    Hooks.resetOnLastOperator(hookName);
  }

  @Override
  public void customize(WebClient.Builder builder) {
    builder.filter(
        (call, next) ->
            Mono.deferContextual(
                context -> exchange(context.getOrDefault(Scope.class, null), call, next)));
  }

  private static Mono<ClientResponse> exchange(
      Scope subscriber, ClientRequest call, ExchangeFunction next) {
    var scope = Calls.scopeOf(subscriber, call.headers());
    if (scope == null) {
      return next.exchange(call);
    }
    var withContext =
        ClientRequest.from(call)
            .headers(headers -> headers.set(Scope.CONTEXT_HEADER, scope.context()));
    Calls.noteCall(scope, call.method(), call.url());
    return next.exchange(withContext.build())
        .doOnNext(response -> Calls.noteResponse(scope, response.headers().asHttpHeaders()));
  }

  private static Publisher<Object> withScope(Publisher<Object> publisher) {
    var scope = Scope.current();
    if (scope == null) {
      return publisher;
    }
    if (publisher instanceof Mono<Object> mono) {
      return mono.contextWrite(context -> with(scope, context));
    }
    if (publisher instanceof Flux<Object> flux) {
      return flux.contextWrite(context -> with(scope, context));
    }
    return publisher;
  }

  /**
   * An inner subscription stays with the request of the outer one, in whichever thread it begins.
   */
  private static Context with(Scope scope, Context context) {
    return context.hasKey(Scope.class) ? context : context.put(Scope.class, scope);
  }
}
