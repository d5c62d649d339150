package stock;

import jakarta.persistence.*;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.net.URI;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.atomic.AtomicInteger;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.transaction.*;
import org.springframework.transaction.support.TransactionTemplate;
import org.springframework.web.bind.annotation.*;

/** A Spring Boot service that knows nothing of tickets. It prints its port. */
@SpringBootApplication
@RestController
public class Boot {
  @Entity(name = "sale")
  public static class Sale {
    @Id String id;
  }

  @Autowired JdbcTemplate jdbc;
  @Autowired PlatformTransactionManager manager;
  @PersistenceContext EntityManager entities;
  final AtomicInteger idleRuns = new AtomicInteger();

  void sell(TransactionTemplate transaction, String id, Runnable then) {
    transaction.executeWithoutResult(status -> {
      var sale = new Sale();
      sale.id = id;
      entities.persist(sale);
      entities.flush();
      then.run();
    });
  }

  @PostMapping("/async")
  Callable<Integer> async() {
    return () -> jdbc.update("INSERT INTO sale VALUES ('a')");
  }

  /**
   * Locks a row with the standard hint, and then sets a timeout itself. Returns that, and whether
   * both have ended.
   */
  @PostMapping("/lock")
  String lock() {
    var transaction = new TransactionTemplate(manager);
    var before = jdbc.queryForObject("SHOW lock_timeout", String.class);
    jdbc.update("INSERT INTO sale VALUES ('a')");
    Map<String, Object> hints = Map.of("jakarta.persistence.lock.timeout", 3_000);
    transaction.executeWithoutResult(
        status -> entities.find(Sale.class, "a", LockModeType.PESSIMISTIC_WRITE, hints));
    var within =
        transaction.execute(status -> {
          jdbc.execute("SET LOCAL lock_timeout = 1234");
          return jdbc.queryForObject("SHOW lock_timeout", String.class);
        });
    return within + " " + before.equals(jdbc.queryForObject("SHOW lock_timeout", String.class));
  }

  @PostMapping("/idle")
  String idle() {
    return "idle " + idleRuns.incrementAndGet();
  }

  @PostMapping("/{fault}")
  String handle(@PathVariable("fault") String fault, HttpServletResponse response) {
    var usual = new TransactionTemplate(manager);
    var special = new TransactionTemplate(manager);
    sell(usual, "a", () -> {});
    try {
      switch (fault) {
        case "duplicate" -> jdbc.update("INSERT INTO sale VALUES ('a')");
        case "rollback" -> sell(usual, "undone", () -> Integer.parseInt("sold out"));
        case "404", "503" -> response.setStatus(Integer.parseInt(fault));
        case "conflict" -> jdbc.execute("DO 'BEGIN RAISE serialization_failure; END'");
        case "setting" -> sell(usual, "c", () -> jdbc.execute("SET LOCAL app.tenant = 7"));
        case "new" -> {
          special.setPropagationBehavior(TransactionDefinition.PROPAGATION_REQUIRES_NEW);
          sell(usual, "c", () -> sell(special, "d", () -> {}));
        }
        case "serializable" -> {
          special.setIsolationLevel(TransactionDefinition.ISOLATION_SERIALIZABLE);
          sell(special, "c", () -> {});
        }
        default -> {}
      }
    } catch (RuntimeException ignored) {
    }
    if (fault.equals("throw")) {
      throw new IllegalStateException("sold out");
    }
    jdbc.update("INSERT INTO sale VALUES ('b')");
    return jdbc.queryForList("SELECT id FROM sale ORDER BY id", String.class).toString();
  }

  public static void main(String[] arguments) throws IOException {
    var url = URI.create(arguments[0]);
    var driver = url.getScheme().equals("mysql") ? "mysql" : "postgresql";
    var context =
        SpringApplication.run(
            Boot.class,
            "--spring.main.banner-mode=off",
            "--server.address=127.0.0.1",
            "--server.port=0",
            "--server.tomcat.basedir=.",
            "--spring.datasource.url=jdbc:"
                + driver
                + "://"
                + url.getHost()
                + ":"
                + url.getPort()
                + url.getPath(),
            "--spring.datasource.username=" + url.getUserInfo());
    System.out.println(context.getEnvironment().getProperty("local.server.port"));
  }
}
