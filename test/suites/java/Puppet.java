package contract;

import jakarta.servlet.http.HttpServletResponse;
import java.io.*;
import java.net.Socket;
import java.net.URI;
import java.sql.*;
import java.util.*;
import javax.sql.DataSource;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.ApplicationEventPublisher;
import org.springframework.core.NestedExceptionUtils;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.*;
import org.springframework.transaction.*;
import org.springframework.transaction.event.*;
import org.springframework.transaction.support.*;
import org.springframework.web.bind.annotation.*;

/** The contract's puppet for Spring Boot. Each connection has a transaction manager of its own. */
@SpringBootApplication(
    excludeName = "org.springframework.boot.hibernate.autoconfigure.HibernateJpaAutoConfiguration")
@RestController
public class Puppet {
  record AfterCommit(String sql) {}

  record OnAbort(String sql) {}

  @Autowired DataSource source;
  @Autowired TransactionTemplate transactions;
  @Autowired ApplicationEventPublisher events;

  @TransactionalEventListener
  public void follow(AfterCommit event) {
    new JdbcTemplate(source).execute(event.sql());
  }

  @TransactionalEventListener(phase = TransactionPhase.AFTER_ROLLBACK)
  public void follow(OnAbort event) {
    new JdbcTemplate(source).execute(event.sql());
  }

  /** A connection that the steps name, with its open transaction. */
  static class Session {
    final Connection db;
    final PlatformTransactionManager manager;
    TransactionStatus open;

    Session(Connection db) {
      this.db = db;
      manager = new DataSourceTransactionManager(new SingleConnectionDataSource(db, true));
    }

    void begin(String sql) {
      var definition = new DefaultTransactionDefinition();
      definition.setReadOnly(sql.endsWith("READ ONLY"));
      var level = sql.split("ISOLATION LEVEL ");
      if (level.length > 1) {
        definition.setIsolationLevelName("ISOLATION_" + level[1].replace(' ', '_'));
      }
      open = manager.getTransaction(definition);
    }

    void end(boolean commits) {
      var ending = open;
      open = null;
      if (ending == null) {
        return;
      }
      if (commits) {
        manager.commit(ending);
      } else {
        manager.rollback(ending);
      }
    }
  }

  @RequestMapping("/{port}")
  void obey(@PathVariable("port") int port, HttpServletResponse response)
      throws IOException, SQLException {
    var connections = new HashMap<String, Session>();
    response.setStatus(500);
    try (var test = new Socket("127.0.0.1", port)) {
      var lines = new BufferedReader(new InputStreamReader(test.getInputStream()));
      for (String line; (line = lines.readLine()) != null; ) {
        var fields = line.split(" ", 2);
        if (fields[0].equals("end")) {
          response.setStatus(Integer.parseInt(fields[1]));
          return;
        }
        String answer;
        try {
          if (!connections.containsKey(fields[0])) {
            connections.put(fields[0], new Session(source.getConnection()));
          }
          answer = run(connections.get(fields[0]), fields[1]);
        } catch (SQLException | TransactionException error) {
          var cause = (SQLException) NestedExceptionUtils.getMostSpecificCause(error);
          answer = "{\"error\":\"" + cause.getSQLState() + "\"}";
        }
        test.getOutputStream().write((answer + "\n").getBytes());
      }
    } finally {
      for (var session : connections.values()) {
        session.end(false);
        session.db.close();
      }
    }
  }

  String run(Session session, String sql) throws SQLException {
    var rows = new ArrayList<List<String>>();
    var count = 0;
    if (sql.startsWith("BEGIN")) {
      session.begin(sql);
    } else if (sql.equals("COMMIT") || sql.equals("ROLLBACK")) {
      session.end(sql.equals("COMMIT"));
    } else if (sql.startsWith("SEND ")) {
      return run(
          session,
          "INSERT INTO outbox (topic, body) VALUES ('events', '" + sql.substring(5) + "')");
    } else if (sql.startsWith("AFTER COMMIT ") || sql.startsWith("ON ABORT ")) {
      var later = sql.split(" ", 3)[2];
      var event = sql.startsWith("AFTER") ? new AfterCommit(later) : new OnAbort(later);
      if (session.open != null) {
        events.publishEvent(event);
      } else {
        transactions.executeWithoutResult(status -> events.publishEvent(event));
      }
    } else {
      // `SQL <- 1,2` is a statement with values, and `SQL <- 1,2;3,4` a batch.
      var parts = sql.split(" <- ");
      var batch = parts.length > 1 ? parts[1].split(";") : new String[0];
      try (var statement = session.db.prepareStatement(parts[0])) {
        for (var entry : batch) {
          var index = 0;
          for (var value : entry.split(",")) {
            statement.setInt(++index, Integer.parseInt(value));
          }
          if (batch.length > 1) {
            statement.addBatch();
          }
        }
        if (batch.length > 1) {
          return "{\"rows\":[],\"count\":" + statement.executeBatch().length + "}";
        }
        if (!statement.execute()) {
          count = statement.getUpdateCount();
        }
        for (var result = statement.getResultSet(); result != null && result.next(); ) {
          rows.add(asJson(result));
        }
      }
    }
    return "{\"rows\":" + rows + ",\"count\":" + count + "}";
  }

  static List<String> asJson(ResultSet row) throws SQLException {
    var values = new ArrayList<String>();
    for (var column = 1; column <= row.getMetaData().getColumnCount(); column++) {
      var value = row.getString(column);
      values.add(value == null ? "null" : '"' + value.replaceAll("[\"\\\\]", "\\\\$0") + '"');
    }
    return values;
  }

  public static void main(String[] arguments) throws IOException {
    if (!arguments[1].equals("{}")) {
      throw new IllegalArgumentException("The puppet has no options.");
    }
    var url = URI.create(arguments[0]);
    var driver = url.getScheme().equals("mysql") ? "mysql" : "postgresql";
    var context =
        SpringApplication.run(
            Puppet.class,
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
            "--spring.datasource.username=" + url.getUserInfo(),
            "--spring.datasource.hikari.maximum-pool-size=12");
    System.out.println(context.getEnvironment().getProperty("local.server.port"));
    System.in.readAllBytes();
    System.exit(0);
  }
}
