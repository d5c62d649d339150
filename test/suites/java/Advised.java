package advised;

import com.zaxxer.hikari.HikariDataSource;
import invalid.nemcon.*;
import jakarta.persistence.*;
import java.net.URI;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import javax.sql.DataSource;
import org.aspectj.lang.ProceedingJoinPoint;
import org.aspectj.lang.annotation.*;
import org.springframework.beans.factory.annotation.*;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.cache.CacheManager;
import org.springframework.cache.annotation.*;
import org.springframework.cache.annotation.Cacheable;
import org.springframework.cache.concurrent.ConcurrentMapCacheManager;
import org.springframework.cloud.openfeign.*;
import org.springframework.context.ApplicationEventPublisher;
import org.springframework.context.annotation.Bean;
import org.springframework.http.ResponseEntity;
import org.springframework.integration.jdbc.lock.*;
import org.springframework.integration.support.locks.*;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.retry.annotation.*;
import org.springframework.security.access.prepost.PreAuthorize;
import org.springframework.security.authentication.TestingAuthenticationToken;
import org.springframework.security.config.annotation.method.configuration.EnableMethodSecurity;
import org.springframework.security.core.context.SecurityContextHolder;
import org.springframework.stereotype.*;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.event.TransactionalEventListener;
import org.springframework.transaction.interceptor.TransactionAspectSupport;
import org.springframework.web.bind.annotation.*;
import org.springframework.web.client.RestClient;
import org.springframework.web.reactive.function.client.WebClient;

/** The shop of advised.test.ts. Its arguments are properties, and it prints its port. */
@SpringBootApplication
@EnableFeignClients
@EnableMethodSecurity
@EnableRetry
@EnableCaching
public class Advised {
  @Entity(name = "account")
  @Table(name = "account")
  public static class Account {
    @Id int id;
    int balance;
  }

  record Placed() {}

  record Receipt(long id) {}

  /** Jackson sees none of its fields. */
  static class Secret {
    private long id;

    public String getKind() {
      return "receipt";
    }
  }

  @FeignClient(name = "stock", url = "${stock}", fallbackFactory = Unavailable.class)
  interface Stock {
    @PostMapping("/{path}")
    void reserve(@PathVariable String path);
  }

  @Component
  static class Unavailable implements FallbackFactory<Stock> {
    @Override
    public Stock create(Throwable cause) {
      return _ -> {};
    }
  }

  @Aspect
  @Component
  static class Forgiving {
    @Around("execution(* *..Orders.forgiven(..))")
    Object forgive(ProceedingJoinPoint call) {
      try {
        return call.proceed();
      } catch (Throwable thrown) {
        return "forgiven";
      }
    }
  }

  @Bean(defaultCandidate = false)
  static HikariDataSource archive(@Value("${spring.datasource.url}") String url) {
    var pool = new HikariDataSource();
    pool.setJdbcUrl(url);
    pool.setMaximumPoolSize(1);
    return pool;
  }

  @Bean
  static ConcurrentMapCacheManager caches() {
    return new ConcurrentMapCacheManager();
  }

  @Bean
  static DefaultLockRegistry memory() {
    return new DefaultLockRegistry();
  }

  @Bean
  static DefaultLockRepository lockRows(DataSource dataSource) {
    return new DefaultLockRepository(dataSource);
  }

  @Bean
  static JdbcLockRegistry table(LockRepository rows) {
    return new JdbcLockRegistry(rows, Duration.ofHours(1));
  }

  @Component
  static class Locking {
    @Autowired Map<String, LockRegistry<?>> registries;
    @Autowired JdbcLockRegistry table;

    void use(String registry) {
      try {
        registries.get(registry).executeLocked("stock", () -> {});
      } catch (InterruptedException error) {
        throw new AssertionError(error);
      }
    }

    boolean isFree(String registry) {
      var lock = registries.get(registry).obtain("stock");
      return inAnotherThread(() -> {
        var isFree = lock.tryLock();
        if (isFree) {
          lock.unlock();
        }
        return isFree;
      });
    }

    void waitForever() {
      inAnotherThread(table.obtain("taken")::tryLock);
      table.obtain("taken").lock(Duration.ofHours(1));
    }

    static boolean inAnotherThread(java.util.function.Supplier<Boolean> work) {
      return CompletableFuture.supplyAsync(() -> Nemcon.outside(work), Thread::startVirtualThread)
          .join();
    }
  }

  @Component
  static class Counts {
    @Autowired JdbcTemplate jdbc;

    @Cacheable("counts")
    public long of(String name) {
      return jdbc.queryForObject("SELECT count(*) FROM item", long.class);
    }

    @Cacheable(cacheNames = "counts", sync = true)
    public long synced(String name) {
      return of(name);
    }

    @CacheEvict("counts")
    public void evict(String name) {}

    @CacheEvict(cacheNames = "counts", allEntries = true)
    public void clear() {}
  }

  @Component
  static class Steps {
    @Autowired Counts counts;
    @Autowired Locking locks;
    @Autowired CacheManager caches;
    final Set<String> failed = ConcurrentHashMap.newKeySet();
    @Autowired JdbcTemplate jdbc;
    @Autowired Stock feign;
    @Autowired RestClient.Builder rest;
    @Autowired WebClient.Builder web;
    @Autowired ApplicationEventPublisher events;
    @PersistenceContext EntityManager entities;

    @Autowired
    @Qualifier("archive")
    HikariDataSource archive;

    @Value("${stock}")
    String stock;

    @TransactionalEventListener
    void mail(Placed order) {
      Nemcon.outside(() -> save(jdbc.getDataSource(), "mail"));
    }

    static void save(DataSource source, String name) {
      new JdbcTemplate(source).update("INSERT INTO item VALUES (?)", name);
    }

    Object run(String steps) {
      Object result = "done";
      for (var step : steps.split(",")) {
        result = take(step.split(" ")[0], step.replaceFirst("^\\S+ ?", ""));
      }
      return result;
    }

    Object take(String word, String rest) {
      switch (word) {
        case "save" -> save(jdbc.getDataSource(), rest);
        case "archive" -> save(archive, rest);
        case "read-archive" -> new JdbcTemplate(archive).queryForList("SELECT * FROM account");
        case "count" -> counts.of(rest);
        case "count-synced" -> counts.synced(rest);
        case "evict" -> counts.evict(rest);
        case "clear" -> counts.clear();
        case "cached" -> {
          return String.valueOf(caches.getCache("counts").get(rest, Long.class));
        }
        case "lock" -> locks.use(rest);
        case "wait-forever" -> locks.waitForever();
        case "free" -> {
          return "" + locks.isFree(rest);
        }
        case "join" -> {
          var words = rest.split(" ", 2);
          var call = this.rest.build().post().uri(words[0]).header("user", "ann");
          call.body(words[1]).retrieve().toBodilessEntity();
        }
        case "pay" -> entities.find(Account.class, 1).balance -= 10;
        case "publish" -> events.publishEvent(new Placed());
        case "feign" -> feign.reserve(rest);
        case "web" ->
            web.build().post().uri(stock + "/" + rest).retrieve().toBodilessEntity().block();
        case "call" -> post(rest).retrieve().toBodilessEntity();
        case "forward" -> post(rest).header("Nemcon-Context", "none").retrieve().toBodilessEntity();
        case "outside" -> Nemcon.outside(() -> run(rest));
        case "thread" ->
            CompletableFuture.runAsync(() -> run(rest), Thread::startVirtualThread).join();
        case "roll-back" -> TransactionAspectSupport.currentTransactionStatus().setRollbackOnly();
        case "fail" -> {
          if (rest.isEmpty() || failed.add(rest)) {
            throw new IllegalStateException("Declined.");
          }
        }
        case "try" -> {
          try {
            run(rest);
          } catch (RuntimeException ignored) {
            return "ignored";
          }
        }
        case "secret" -> {
          var secret = new Secret();
          secret.id = 7;
          return secret;
        }
        default -> throw new AssertionError(word);
      }
      return "done";
    }

    RestClient.RequestBodySpec post(String path) {
      return rest.build().post().uri(stock + "/" + path);
    }
  }

  @RestController
  static class Orders {
    @Autowired Steps steps;

    @Transactional
    @PostMapping("/local")
    Object local(@RequestBody String asked) {
      return steps.run(asked);
    }

    @Atomic(timeoutMs = 200_000)
    @PostMapping("/atomic")
    Object atomic(@RequestBody String asked) {
      return steps.run(asked);
    }

    @Atomic(timeoutMs = 200_000)
    @Transactional
    @PostMapping("/both")
    Object both(@RequestBody String asked) {
      return steps.run(asked);
    }

    @Retryable(backoff = @Backoff(1))
    @Atomic(timeoutMs = 200_000)
    @PostMapping("/retried")
    Object retried(@RequestBody String asked) {
      return steps.run(asked);
    }

    @Atomic(timeoutMs = 200_000)
    @PostMapping("/forgiven")
    Object forgiven(@RequestBody String asked) {
      return steps.run(asked);
    }

    @PreAuthorize("authentication.name == 'ann'")
    @Atomic(key = "#key", timeoutMs = 200_000)
    @PostMapping("/keyed/{key}/{status}")
    ResponseEntity<Receipt> keyed(
        @PathVariable String key, @PathVariable int status, @RequestBody String asked) {
      steps.run(asked);
      var receipt = new Receipt(System.nanoTime());
      return ResponseEntity.status(status).location(URI.create("/" + key)).body(receipt);
    }

    @Atomic(key = "#key", timeoutMs = 200_000)
    @PostMapping("/keyed-too/{key}")
    void keyedToo(@PathVariable String key, @RequestBody String asked) {
      steps.run(asked);
    }

    @Atomic(key = "'secret'", timeoutMs = 200_000)
    @PostMapping("/secret")
    Secret secret(@RequestBody String asked) {
      return (Secret) steps.run(asked);
    }
  }

  @Atomic(timeoutMs = 200_000)
  @RestController
  static class WholeClass {
    @Autowired Steps steps;

    @PostMapping("/class")
    Object plain(@RequestBody String asked) {
      return run(asked);
    }

    @Atomic(usesDatabase = false)
    @PostMapping("/class-and-method")
    Object own(@RequestBody String asked) {
      return run(asked);
    }

    private Object run(String asked) {
      return steps.run(asked);
    }
  }

  @RestControllerAdvice
  static class Errors {
    @ModelAttribute
    void signIn(@RequestHeader String user) {
      SecurityContextHolder.getContext()
          .setAuthentication(new TestingAuthenticationToken(user, "", "ROLE_USER"));
    }

    @ExceptionHandler
    ResponseEntity<String> answer(Exception error) {
      return ResponseEntity.internalServerError().body(error.toString());
    }
  }

  public static void main(String[] properties) {
    var application = SpringApplication.run(Advised.class, properties);
    System.out.println(application.getEnvironment().getProperty("local.server.port"));
  }
}
