package tenants;

import com.zaxxer.hikari.HikariDataSource;
import jakarta.servlet.Filter;
import jakarta.servlet.http.HttpServletRequest;
import java.net.URI;
import java.util.Map;
import javax.sql.DataSource;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.LazyConnectionDataSourceProxy;
import org.springframework.jdbc.datasource.lookup.AbstractRoutingDataSource;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.support.*;
import org.springframework.web.bind.annotation.*;

/**
 * A Spring Boot service with a database for each tenant, whose pools have no auto-commit: `Tenants
 * OWN OTHER KIND SETTING`. If KIND is "lazy", its data source chooses at the first statement, and
 * has a replica for read-only transactions. Otherwise Hibernate runs its transactions.
 */
@SpringBootApplication
@RestController
public class Tenants {
  static final ThreadLocal<String> TENANT = new ThreadLocal<>();
  static String[] arguments;

  final JdbcTemplate jdbc;
  final TransactionTemplate writing;
  final TransactionTemplate reading;
  volatile String followed = "";

  Tenants(JdbcTemplate jdbc, PlatformTransactionManager manager) {
    this.jdbc = jdbc;
    writing = new TransactionTemplate(manager);
    reading = new TransactionTemplate(manager);
    reading.setReadOnly(true);
  }

  @Bean
  static Filter tenantFilter() {
    return (request, response, chain) -> {
      TENANT.set(((HttpServletRequest) request).getParameter("tenant"));
      try {
        chain.doFilter(request, response);
      } finally {
        TENANT.remove();
      }
    };
  }

  @Bean
  static DataSource dataSource() {
    var router =
        new AbstractRoutingDataSource() {
          @Override
          protected Object determineCurrentLookupKey() {
            return TransactionSynchronizationManager.isCurrentTransactionReadOnly()
                ? "replica"
                : TENANT.get();
          }
        };
    var own = poolFor(arguments[0]);
    router.setTargetDataSources(
        Map.of(
            "own",
            own,
            "north",
            poolFor(arguments[0]),
            "other",
            poolFor(arguments[1]),
            "replica",
            poolFor(arguments[0])));
    router.setDefaultTargetDataSource(own);
    if (!arguments[2].equals("lazy")) {
      return router;
    }
    router.initialize();
    return new LazyConnectionDataSourceProxy(router);
  }

  static DataSource poolFor(String address) {
    var url = URI.create(address);
    var pool = new HikariDataSource();
    pool.setJdbcUrl("jdbc:postgresql://" + url.getHost() + ":" + url.getPort() + url.getPath());
    pool.setUsername(url.getUserInfo());
    pool.setAutoCommit(false);
    pool.setMinimumIdle(1);
    return pool;
  }

  void sell(String id, Runnable before, Runnable after) {
    writing.executeWithoutResult(status -> {
      before.run();
      jdbc.update("INSERT INTO sale VALUES (?)", id);
      after.run();
    });
  }

  /** Reads after the commit, when the filter has taken the tenant off its thread. */
  void readAfterCommit() {
    TransactionSynchronizationManager.registerSynchronization(
        new TransactionSynchronization() {
          @Override
          public void afterCompletion(int status) {
            try {
              jdbc.queryForList("TABLE sale");
              followed = "as " + TENANT.get();
            } catch (RuntimeException error) {
              followed = error.getCause().getMessage();
            }
          }
        });
  }

  @PostMapping("/{way}")
  String handle(@PathVariable("way") String way) {
    Runnable nothing = () -> {};
    if (way.equals("idle")) {
      return "idle";
    }
    if (way.equals("followed")) {
      return followed;
    }
    sell(
        "a",
        way.equals("late") ? () -> TENANT.set("other") : nothing,
        way.equals("follow") ? this::readAfterCommit : nothing);
    try {
      switch (way) {
        case "rollback" -> sell("undone", nothing, () -> Integer.parseInt("sold out"));
        case "uncommitted" -> jdbc.update("INSERT INTO sale VALUES ('undone')");
        case "switch" -> {
          TENANT.set("other");
          sell("b", nothing, nothing);
        }
        case "user" -> jdbc.getDataSource().getConnection("ann", "").close();
        default -> {}
      }
    } catch (Exception ignored) {
    }
    return reading.execute(
        status -> jdbc.queryForList("SELECT id FROM sale ORDER BY id", String.class).toString());
  }

  public static void main(String[] given) {
    arguments = given;
    // Spring Boot tells Hibernate so by itself if the data source is a pool without auto-commit.
    var withoutAutoCommit =
        "--spring.jpa.properties.hibernate.connection.provider_disables_autocommit=true";
    var withoutHibernate =
        "--spring.autoconfigure.exclude=org.springframework.boot.hibernate.autoconfigure.HibernateJpaAutoConfiguration";
    var context =
        SpringApplication.run(
            Tenants.class,
            given[2].equals("lazy") ? withoutHibernate : withoutAutoCommit,
            "--spring.jpa.open-in-view=false",
            given[3],
            "--spring.main.banner-mode=off",
            "--server.address=127.0.0.1",
            "--server.port=0",
            "--server.tomcat.basedir=.");
    System.out.println(context.getEnvironment().getProperty("local.server.port"));
  }
}
