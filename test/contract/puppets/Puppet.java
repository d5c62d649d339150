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
import org.springframework.web.bind.annotation.*;
// PAGE: class NemconFilter

/** The contract's puppet for Spring Boot. It makes the calls of JDBC that Spring's transaction managers make. */
@SpringBootApplication(excludeName = "org.springframework.boot.hibernate.autoconfigure.HibernateJpaAutoConfiguration")
@RestController
public class Puppet {
  @Autowired DataSource source;

  @PostMapping("/{port}")
  void obey(@PathVariable("port") int port, HttpServletResponse response) throws IOException, SQLException {
    var connections = new HashMap<String, Connection>();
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
          if (!connections.containsKey(fields[0])) connections.put(fields[0], source.getConnection());
          answer = run(connections.get(fields[0]), fields[1]);
        } catch (SQLException error) {
          answer = "{\"error\":\"" + error.getSQLState() + "\"}";
        }
        test.getOutputStream().write((answer + "\n").getBytes());
      }
    } finally {
      for (var connection : connections.values()) connection.close();
    }
  }

  static String run(Connection db, String sql) throws SQLException {
    var rows = new ArrayList<List<String>>();
    var count = 0;
    if (sql.startsWith("BEGIN")) {
      db.setReadOnly(sql.endsWith("READ ONLY"));
      if (sql.endsWith("READ COMMITTED")) db.setTransactionIsolation(Connection.TRANSACTION_READ_COMMITTED);
      if (sql.endsWith("REPEATABLE READ")) db.setTransactionIsolation(Connection.TRANSACTION_REPEATABLE_READ);
      if (sql.endsWith("SERIALIZABLE")) db.setTransactionIsolation(Connection.TRANSACTION_SERIALIZABLE);
      db.setAutoCommit(false);
    } else if (sql.equals("COMMIT") || sql.equals("ROLLBACK")) {
      if (sql.equals("COMMIT")) db.commit();
      else db.rollback();
      db.setAutoCommit(true);
      db.setReadOnly(false);
      db.setTransactionIsolation(Connection.TRANSACTION_READ_COMMITTED);
    } else {
      try (var statement = db.prepareStatement(sql)) {
        if (!statement.execute()) count = statement.getUpdateCount();
        for (var result = statement.getResultSet(); result != null && result.next(); ) rows.add(asJson(result));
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
    if (!arguments[1].equals("{}")) throw new IllegalArgumentException("The recipe has no options.");
    var url = URI.create(arguments[0]);
    var context = SpringApplication.run(Puppet.class,
        "--spring.main.banner-mode=off", "--server.address=127.0.0.1", "--server.port=0", "--server.tomcat.basedir=.",
        "--spring.datasource.url=jdbc:postgresql://" + url.getHost() + ":" + url.getPort() + url.getPath(),
        "--spring.datasource.username=" + url.getUserInfo(), "--spring.datasource.hikari.maximum-pool-size=12");
    System.out.println(context.getEnvironment().getProperty("local.server.port"));
    System.in.readAllBytes();
    System.exit(0);
  }
}
