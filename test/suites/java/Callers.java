package callers;

import invalid.nemcon.*;
import jakarta.persistence.*;
import jakarta.servlet.http.HttpServletResponse;
import java.net.URI;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.atomic.AtomicInteger;
import org.springframework.beans.factory.annotation.*;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.cloud.client.loadbalancer.LoadBalanced;
import org.springframework.cloud.openfeign.*;
import org.springframework.context.annotation.Bean;
import org.springframework.http.*;
import org.springframework.http.client.*;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.stereotype.Service;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.support.*;
import org.springframework.web.bind.annotation.*;
import org.springframework.web.client.RestClient;

/**
 * The program of test/contract/callers.ts on Spring Boot 3 and 4: `Callers URL PORT`. It also has a
 * shop with {@code @Atomic}, JPA and load-balanced clients.
 */
@SpringBootApplication
@EnableFeignClients
public class Callers {
  record Asked(
      List<String> steps,
      String key,
      String keyAt,
      String fingerprint,
      String value,
      Long timeoutMs,
      Integer attempts,
      Boolean hasDatabase) {}

  static class Account {
    public int runs;
    public String hooks = "";
    public String ended = "committed";
    public String detail = "";
    public String value = "";
  }

  static class Raised extends RuntimeException {}

  @RestController
  static class Steps {
    @Autowired JdbcTemplate jdbc;
    @Autowired TransactionTemplate local;
    @Autowired Shop shop;
    @Autowired okhttp3.OkHttpClient okHttp;
    @PersistenceContext EntityManager entities;

    /** Its second interceptor stands for a login, which the call needs after its probe. */
    final RestClient client =
        RestClient.builder()
            .requestFactory(new JdkClientHttpRequestFactory())
            .requestInterceptor(new NemconCalls())
            .requestInterceptor((request, body, execution) -> {
              request.getHeaders().setContentType(MediaType.APPLICATION_JSON);
              return execution.execute(request, body);
            })
            .build();

    @RequestMapping("/")
    void serve(@RequestBody Asked asked, HttpServletResponse response) {
      asked.steps().forEach(step -> run(step, new Account(), response));
    }

    @PostMapping("/transact")
    Account transact(@RequestBody Asked asked) {
      var options =
          new TransactOptions(
              asked.key(),
              Objects.toString(asked.keyAt(), ""),
              Duration.ofMillis(asked.timeoutMs()),
              "",
              asked.hasDatabase(),
              Objects.requireNonNullElse(asked.attempts(), TransactOptions.DEFAULTS.attempts()),
              Objects.toString(asked.fingerprint(), ""));
      var own = new Account();
      return noting(
          own,
          () ->
              own.value =
                  Nemcon.transact(
                      options,
                      String.class,
                      () -> {
                        own.runs++;
                        asked.steps().forEach(step -> run(step, own, null));
                        return asked.value();
                      }));
    }

    /** The request's own entity manager has a connection before the transaction begins. */
    @PostMapping("/shop")
    Account order(
        @RequestParam("how") String how,
        @RequestParam(name = "id", required = false) String id,
        @RequestBody String steps) {
      var early = entities.find(Note.class, "first");
      var own = new Account();
      var runs = new AtomicInteger();
      Runnable order = () -> own.value = shop.place(id, how, steps, early, runs).getFirst().id();
      noting(
          own, how.equals("within") ? () -> local.executeWithoutResult(_ -> order.run()) : order);
      own.runs = runs.get();
      return own;
    }

    static Account noting(Account own, Runnable work) {
      try {
        work.run();
      } catch (NemconException error) {
        own.ended = error.reason();
        own.detail = error.getMessage();
      } catch (RuntimeException error) {
        own.ended = "own error";
        own.detail = error.toString();
      } catch (AssertionError error) {
        own.ended = "panicked";
      }
      return own;
    }

    void run(String step, Account own, HttpServletResponse response) {
      var words = (step + " ").split(" ", 2);
      var rest = words[1].strip();
      switch (words[0]) {
        case "CALL" -> call(HttpMethod.POST, rest);
        case "GET" -> call(HttpMethod.GET, rest);
        case "OKHTTP" -> callByOkHttp(rest.split(" ", 2)[0], rest.split(" ", 2)[1]);
        case "LOG" ->
            own.hooks += Nemcon.transactionId() + " " + org.slf4j.MDC.get("nemcon.transaction");
        case "UNSEEN" -> callUnseen(rest.split(" ")[0], URI.create(rest.split(" ")[1]));
        case "OUTSIDE" -> Nemcon.outside(() -> run(rest, own, response));
        case "THREAD" ->
            java.util.concurrent.CompletableFuture.runAsync(() -> run(rest, own, response)).join();
        case "INNER" -> Nemcon.transact(() -> run(rest, own, response));
        case "STATUS" -> response.setStatus(Integer.parseInt(rest));
        case "RAISE" -> throw new Raised();
        case "PANIC" -> throw new AssertionError();
        case "TRY" -> noting(new Account(), () -> run(rest, own, response));
        case "FIRST" -> {
          if (own.runs == 1) {
            run(rest, own, response);
          }
        }
        case "HOOKS" ->
            local.executeWithoutResult(_ ->
                TransactionSynchronizationManager.registerSynchronization(
                    new TransactionSynchronization() {
                      @Override
                      public void afterCompletion(int status) {
                        own.hooks += status == STATUS_COMMITTED ? "committed;" : "aborted;";
                      }
                    }));
        default -> jdbc.execute(step);
      }
    }

    void callByOkHttp(String address, String steps) {
      var body = okhttp3.RequestBody.create(steps, okhttp3.MediaType.get("application/json"));
      try {
        okHttp
            .newCall(new okhttp3.Request.Builder().url(address).post(body).build())
            .execute()
            .close();
      } catch (java.io.IOException error) {
        throw new java.io.UncheckedIOException(error);
      }
    }

    /** Each of these clients is built by hand, and lacks the interceptor. */
    static void callUnseen(String kind, URI address) {
      if (kind.equals("socket")) {
        try (var socket = new java.net.Socket(address.getHost(), address.getPort())) {
          socket.getOutputStream().write("POST / HTTP/1.0\r\n\r\n".getBytes());
          socket.getInputStream().read();
        } catch (java.io.IOException error) {
          throw new java.io.UncheckedIOException(error);
        }
        return;
      }
      var factory =
          kind.equals("jdk")
              ? new JdkClientHttpRequestFactory()
              : new SimpleClientHttpRequestFactory();
      RestClient.builder()
          .requestFactory(factory)
          .build()
          .post()
          .uri(address)
          .exchange((_, _) -> true);
    }

    void call(HttpMethod method, String target) {
      var words = (target + " {}").split(" ", 2);
      var body = words[1].replaceFirst("(.) \\{}$", "$1");
      client.method(method).uri(URI.create(words[0])).body(body).exchange((_, _) -> true);
    }
  }

  @Entity(name = "note")
  @Table(name = "note")
  public static class Note {
    @Id String id;
    String text = "";
  }

  record Receipt(String id) {}

  @FeignClient("stock-service")
  interface Stock {
    @PostMapping(path = "/", consumes = MediaType.APPLICATION_JSON_VALUE)
    void run(@RequestBody String steps);
  }

  /** Its name is that of a service, and its address is not. */
  @FeignClient(name = "billing-service", url = "${billing}")
  interface Billing {
    @PostMapping(path = "/", consumes = MediaType.APPLICATION_JSON_VALUE)
    void run(@RequestBody String steps);
  }

  @Bean
  static okhttp3.OkHttpClient okHttp() {
    return new okhttp3.OkHttpClient();
  }

  @Bean
  @LoadBalanced
  static RestClient.Builder balanced() {
    return RestClient.builder()
        .baseUrl("http://stock-service")
        .requestFactory(new JdkClientHttpRequestFactory());
  }

  @Service
  static class Shop {
    @Autowired Stock feign;
    @Autowired Billing billing;
    @Autowired @LoadBalanced RestClient.Builder balanced;
    @PersistenceContext EntityManager entities;

    @Atomic(key = "'order ' + #p0", attempts = 2, timeoutMs = 200_000)
    @Transactional
    public List<Receipt> place(
        String id, String how, String steps, Note early, AtomicInteger runs) {
      var note = new Note();
      note.id = id;
      entities.persist(note);
      if (how.equals("early")) {
        early.text = "changed";
      }
      var sent = runs.incrementAndGet() == 1 ? steps : steps.replace("CALL", "OUTSIDE CALL");
      if (how.equals("rest")) {
        balanced
            .build()
            .post()
            .contentType(MediaType.APPLICATION_JSON)
            .body(sent)
            .retrieve()
            .toBodilessEntity();
      } else if (how.equals("url")) {
        billing.run(sent);
      } else {
        feign.run(sent);
      }
      return List.of(new Receipt(id + " in run " + runs));
    }
  }

  public static void main(String[] arguments) {
    var url = URI.create(arguments[0]);
    var driver = url.getScheme().equals("mysql") ? "mysql" : "postgresql";
    var stock = System.getenv("NEMCON_SERVICES").replaceFirst(".*?([^,]*)=stock\\b.*", "$1");
    try {
      SpringApplication.run(
          Callers.class,
          "--spring.main.banner-mode=off",
          "--logging.level.root=off",
          "--server.address=127.0.0.1",
          "--server.port=" + arguments[1],
          "--server.tomcat.basedir=.",
          "--spring.datasource.url=jdbc:"
              + driver
              + "://"
              + url.getRawAuthority().replaceFirst(".*@", "")
              + url.getPath(),
          "--spring.datasource.username=" + url.getUserInfo(),
          "--spring.datasource.type=com.zaxxer.hikari.HikariDataSource",
          "--spring.cloud.compatibility-verifier.enabled=false",
          "--spring.cloud.discovery.client.simple.instances.stock-service[0].uri=" + stock,
          "--nemcon.services="
              + System.getenv("NEMCON_SERVICES")
              + ",stock-service=stock,billing-service=billing",
          "--billing="
              + System.getenv("NEMCON_SERVICES")
                  .replaceFirst(".*?127.0.0.1(:\\d+)=billing.*", "http://localhost$1"));
    } catch (RuntimeException refused) {
      refused.printStackTrace();
      System.exit(1);
    }
    System.out.println(arguments[1]);
  }
}
