package callers;

import invalid.nemcon.*;
import jakarta.persistence.*;
import java.math.BigDecimal;
import java.net.URI;
import java.net.http.*;
import java.time.Instant;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;
import javax.sql.DataSource;
import org.springframework.beans.factory.annotation.*;
import org.springframework.cloud.openfeign.FeignClient;
import org.springframework.context.annotation.*;
import org.springframework.http.MediaType;
import org.springframework.http.ResponseEntity;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.scheduling.annotation.*;
import org.springframework.scheduling.concurrent.ThreadPoolTaskExecutor;
import org.springframework.stereotype.Service;
import org.springframework.transaction.interceptor.TransactionAspectSupport;
import org.springframework.transaction.support.*;
import org.springframework.web.bind.annotation.*;
import org.springframework.web.client.RestClient;
import org.springframework.web.reactive.function.client.WebClient;

/** The programs of test/contract/drawn-programs.ts, which {@link Callers} serves. */
@Configuration
@EnableAsync
public class Drawn {
  record Program(
      String call,
      String task,
      String connection,
      String result,
      String ending,
      String first,
      String second,
      URI url,
      String body,
      String key) {}

  record Receipt(long id, BigDecimal total, Instant placed, List<String> items) {}

  @Entity(name = "item")
  @Table(name = "item")
  public static class Item {
    @Id String name;
  }

  @FeignClient(name = "drawn", url = "http://127.0.0.1")
  interface Callee {
    @PostMapping(consumes = MediaType.APPLICATION_JSON_VALUE)
    void run(URI url, @RequestBody String steps);
  }

  @Bean(defaultCandidate = false)
  static DataSource second(
      @Value("${spring.datasource.url}") String url,
      @Value("${spring.datasource.username}") String user) {
    return new DriverManagerDataSource(url, user, "");
  }

  /** Its threads are older than any transaction, as they soon are in production. */
  @Bean
  static ThreadPoolTaskExecutor taskExecutor() {
    var executor = new ThreadPoolTaskExecutor();
    executor.setCorePoolSize(2);
    executor.setPrestartAllCoreThreads(true);
    return executor;
  }

  @Bean
  static RestClient restClient() {
    return RestClient.create();
  }

  @Bean
  static WebClient webClient() {
    return WebClient.create();
  }

  @RestController
  static class Programs {
    @Autowired Orders orders;
    @Autowired Work work;

    @PostMapping("/drawn")
    Callers.Account run(@RequestBody Program program) {
      var own = new Callers.Account();
      var runs = new AtomicInteger();
      Supplier<Receipt> counted =
          () -> {
            runs.incrementAndGet();
            return work.run(program);
          };
      own.ended = "returned";
      Callers.Steps.noting(own, () -> own.value = "" + resultOf(program, counted));
      own.runs = runs.get();
      return own;
    }

    Object resultOf(Program program, Supplier<Receipt> work) {
      if (program.key() == null) {
        return work.get();
      }
      if (program.ending().equals("500")) {
        return orders.respond(program.key(), 500, work);
      }
      return program.result().equals("a response")
          ? orders.respond(program.key(), 201, work)
          : orders.place(program.key(), work);
    }
  }

  @Service
  static class Orders {
    @Atomic(key = "#p0", timeoutMs = 200_000)
    public Receipt place(String key, Supplier<Receipt> work) {
      return work.get();
    }

    @Atomic(key = "#p0", timeoutMs = 200_000)
    public ResponseEntity<Receipt> respond(String key, int status, Supplier<Receipt> work) {
      return ResponseEntity.status(status).header("Location", "/orders/7").body(work.get());
    }
  }

  @Service
  static class Background {
    @Async
    public CompletableFuture<Void> run(Runnable job) {
      job.run();
      return CompletableFuture.completedFuture(null);
    }
  }

  @Service
  static class Work {
    @Autowired JdbcTemplate jdbc;
    @Autowired TransactionTemplate local;
    @Autowired RestClient restClient;
    @Autowired WebClient webClient;
    @Autowired Callee feign;
    @Autowired Background background;
    @PersistenceContext EntityManager entities;

    @Autowired
    @Qualifier("second")
    DataSource second;

    final HttpClient httpClient = HttpClient.newHttpClient();

    Receipt run(Program program) {
      jdbc.update("INSERT INTO item VALUES (?)", program.first());
      runTask(program.task(), () -> write(program), () -> call(program));
      if (program.ending().equals("throw")) {
        throw new IllegalStateException("the order has failed");
      }
      if (program.ending().equals("rollback-only") && program.key() != null) {
        TransactionAspectSupport.currentTransactionStatus().setRollbackOnly();
      }
      var total = new BigDecimal("9.50");
      return new Receipt((1L << 53) + 1, total, Instant.now(), List.of(program.second()));
    }

    void runTask(String task, Runnable write, Runnable call) {
      switch (task) {
        case "none" -> List.of(write, call).forEach(Runnable::run);
        case "virtual threads" -> {
          try (var threads = Executors.newVirtualThreadPerTaskExecutor()) {
            await(
                CompletableFuture.runAsync(write, threads),
                CompletableFuture.runAsync(call, threads));
          }
        }
        case "CompletableFuture" ->
            await(CompletableFuture.runAsync(write), CompletableFuture.runAsync(call));
        case "@Async" -> await(background.run(write), background.run(call));
        // A stream that throws would not wait for its other job.
        case "a parallel stream" ->
            await(
                List.of(write, call).parallelStream()
                    .map(job -> CompletableFuture.runAsync(job, Runnable::run))
                    .toArray(CompletableFuture[]::new));
        default -> throw new IllegalArgumentException(task);
      }
    }

    static void await(CompletableFuture<?>... futures) {
      CompletableFuture.allOf(futures).join();
    }

    void write(Program program) {
      var item = new Item();
      item.name = program.second();
      switch (program.connection()) {
        case "JdbcTemplate" -> jdbc.update("INSERT INTO item VALUES (?)", item.name);
        case "JPA in a local transaction" ->
            local.executeWithoutResult(_ -> entities.persist(item));
        case "a second data source" ->
            new JdbcTemplate(second).update("INSERT INTO item VALUES (?)", item.name);
        default -> throw new IllegalArgumentException(program.connection());
      }
    }

    void call(Program program) {
      var json = MediaType.APPLICATION_JSON;
      var url = program.url();
      var body = program.body();
      switch (program.call()) {
        case "RestClient" ->
            restClient.post().uri(url).contentType(json).body(body).retrieve().toBodilessEntity();
        case "Feign" -> feign.run(url, body);
        case "WebClient" ->
            webClient
                .post()
                .uri(url)
                .contentType(json)
                .bodyValue(body)
                .retrieve()
                .toBodilessEntity()
                .toFuture()
                .join();
        case "HttpClient" -> {
          var request =
              HttpRequest.newBuilder(url)
                  .header("Content-Type", json.toString())
                  .POST(HttpRequest.BodyPublishers.ofString(body));
          var response =
              httpClient.sendAsync(request.build(), HttpResponse.BodyHandlers.ofString()).join();
          if (response.statusCode() != 200) {
            throw new IllegalStateException(response.body());
          }
        }
        default -> throw new IllegalArgumentException(program.call());
      }
    }
  }
}
