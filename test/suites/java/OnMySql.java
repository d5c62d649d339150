package contract;

import com.zaxxer.hikari.HikariDataSource;
import jakarta.persistence.*;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.net.URI;
import java.sql.*;
import java.util.*;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;
import javax.sql.DataSource;
import org.apache.ibatis.annotations.*;
import org.apache.ibatis.session.ExecutorType;
import org.mybatis.spring.*;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.context.annotation.*;
import org.springframework.dao.DataAccessException;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.lookup.AbstractRoutingDataSource;
import org.springframework.transaction.support.TransactionTemplate;
import org.springframework.web.bind.annotation.*;
import org.springframework.web.context.request.*;

/**
 * The contract's puppet and some handlers: `OnMySql URL`. A request's path has the address of a
 * pool of one connection, in hexadecimal digits. The profile hides this class from the component
 * scan of a puppet that runs alone.
 */
@Configuration(proxyBeanMethods = false)
@Profile("pools")
@EnableAutoConfiguration
@RestController
@RequestMapping("/pools/{pool}")
public class OnMySql {
  @Entity
  @Table(name = "stock")
  public static class Stock {
    @Id int id;
    int free;
  }

  @Entity
  @Table(name = "receipt")
  public static class Receipt {
    @Id
    @GeneratedValue(strategy = GenerationType.IDENTITY)
    Integer id;
  }

  @Entity
  @Table(name = "stock")
  public static class VersionedStock {
    @Id int id;
    int free;
    @Version int version;
  }

  /** MySQL has no sequences, so Hibernate takes these ids from the table parcel_seq. */
  @Entity(name = "parcel")
  public static class Parcel {
    @Id @GeneratedValue Long id;
  }

  interface Sales {
    @Insert("INSERT INTO sale VALUES (#{id})")
    void add(String id);

    @Select("SELECT id FROM sale ORDER BY id")
    List<String> all();
  }

  private static final Map<String, DataSource> POOLS = new ConcurrentHashMap<>();
  private static String usualAddress;

  @Autowired DataSource source;
  @Autowired JdbcTemplate jdbc;
  @Autowired TransactionTemplate transactions;
  @PersistenceContext EntityManager entities;

  @Bean
  static DataSource dataSource() {
    var router =
        new AbstractRoutingDataSource() {
          @Override
          protected Object determineCurrentLookupKey() {
            if (RequestContextHolder.getRequestAttributes()
                instanceof ServletRequestAttributes own) {
              return new String(
                  HexFormat.of().parseHex(own.getRequest().getRequestURI().split("/")[2]));
            }
            return usualAddress;
          }

          @Override
          protected DataSource determineTargetDataSource() {
            return POOLS.computeIfAbsent((String) determineCurrentLookupKey(), OnMySql::open);
          }
        };
    router.setTargetDataSources(Map.of());
    return router;
  }

  private static DataSource open(String address) {
    var url = URI.create(address);
    var pool = new HikariDataSource();
    pool.setJdbcUrl("jdbc:" + address.replace(url.getUserInfo() + "@", ""));
    pool.setUsername(url.getUserInfo());
    pool.setMaximumPoolSize(address.contains("withSpareConnection") ? 2 : 1);
    pool.setAutoCommit(!address.contains("withoutAutoCommit"));
    return pool;
  }

  @PostMapping("/{port}")
  void obey(@PathVariable("port") int port, HttpServletResponse response)
      throws IOException, SQLException {
    var puppet = new Puppet();
    puppet.source = source;
    puppet.obey(port, response);
  }

  @PostMapping("/traps/jpa")
  String jpa() {
    var receipt = new Receipt();
    transactions.executeWithoutResult(status -> {
      entities.persist(receipt);
      entities.find(Stock.class, 1, LockModeType.PESSIMISTIC_WRITE);
      jdbc.update("INSERT INTO sale VALUES (?)", "a");
    });
    transactions.executeWithoutResult(status -> {
      jdbc.update("INSERT INTO sale VALUES (?)", "x");
      status.setRollbackOnly();
    });
    var readOnly = new TransactionTemplate(transactions.getTransactionManager());
    readOnly.setReadOnly(true);
    return readOnly.execute(
        status -> "found " + (entities.find(Receipt.class, receipt.id) != null));
  }

  @PostMapping("/traps/take-one")
  void takeOne() {
    transactions.executeWithoutResult(status -> entities.find(Stock.class, 1).free--);
  }

  @PostMapping("/traps/take-versioned")
  void takeVersioned() {
    transactions.executeWithoutResult(status -> entities.find(VersionedStock.class, 1).free--);
  }

  /** Uses more ids than one block has, before or after its first statement, and returns them. */
  @PostMapping("/traps/parcels/{order}")
  String parcels(@PathVariable("order") String order) {
    var parcels = Stream.generate(Parcel::new).limit(60).toList();
    transactions.executeWithoutResult(status -> {
      if (order.equals("after")) {
        jdbc.queryForList("SELECT free FROM stock FOR UPDATE");
      }
      parcels.forEach(entities::persist);
      jdbc.update("INSERT INTO sale VALUES ('a')");
    });
    return parcels.stream().map(parcel -> parcel.id).toList().toString();
  }

  @PostMapping("/traps/mybatis")
  String mybatis() throws Exception {
    var factory = new SqlSessionFactoryBean();
    factory.setDataSource(source);
    factory.getObject().getConfiguration().addMapper(Sales.class);
    var sales =
        new SqlSessionTemplate(factory.getObject(), ExecutorType.BATCH).getMapper(Sales.class);
    transactions.executeWithoutResult(status -> List.of("a", "b").forEach(sales::add));
    return transactions.execute(status -> sales.all().toString());
  }

  @PostMapping("/traps/batch")
  String batch() {
    try {
      jdbc.batchUpdate("INSERT INTO sale VALUES ('a')", "INSERT INTO sale VALUES ('a')");
      return "no error";
    } catch (DataAccessException duplicate) {
      return duplicate.getClass().getSimpleName();
    }
  }

  /** Runs one prepared query before and after a lock, and another session's write in between. */
  @PostMapping("/traps/reused")
  String reused() throws SQLException {
    try (var connection = source.getConnection();
        var query =
            connection.prepareStatement("SELECT free FROM stock WHERE id >= ? ORDER BY id");
        var plain = connection.createStatement()) {
      query.setInt(1, 1);
      query.setMaxRows(1);
      var before = valuesOf(query.executeQuery());
      try (var other = POOLS.get(usualAddress).getConnection()) {
        other.createStatement().execute("UPDATE stock SET free = 5 WHERE id = 1");
      }
      plain.execute("INSERT INTO sale VALUES ('a')");
      var after = valuesOf(query.executeQuery());
      return before + " " + after + " " + valuesOf(plain.executeQuery("SELECT free FROM stock"));
    }
  }

  @PostMapping("/traps/catalog")
  void catalog() throws SQLException {
    try (var connection = source.getConnection()) {
      connection.setCatalog(connection.getCatalog());
      connection.setCatalog("mysql");
    }
  }

  @PostMapping("/traps/throw")
  void fail() {
    jdbc.update("INSERT INTO sale VALUES ('a')");
    throw new IllegalStateException("The handler has a bug.");
  }

  private static List<Integer> valuesOf(ResultSet rows) throws SQLException {
    var values = new ArrayList<Integer>();
    while (rows.next()) {
      values.add(rows.getInt(1));
    }
    return values;
  }

  public static void main(String[] arguments) throws IOException {
    usualAddress = arguments[0];
    var context =
        SpringApplication.run(
            OnMySql.class,
            "--spring.profiles.active=pools",
            "--spring.main.banner-mode=off",
            "--server.address=127.0.0.1",
            "--server.port=0",
            "--server.tomcat.basedir=.");
    System.out.println(context.getEnvironment().getProperty("local.server.port"));
    System.in.readAllBytes();
    System.exit(0);
  }
}
