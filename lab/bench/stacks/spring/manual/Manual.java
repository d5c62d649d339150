package shop;

import com.zaxxer.hikari.HikariDataSource;
import java.net.URI;
import java.util.List;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.function.Supplier;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestMapping;
import org.springframework.web.bind.annotation.RequestParam;
import org.springframework.web.bind.annotation.RestController;

/**
 * Manual two-phase commit, with the steps of ../../../production/manual.ts. Its routes name their
 * parameter, so that Spring prefers them to those of {@link Shop}.
 */
@RestController
@RequestMapping(params = "number")
public class Manual {
  private final Shop shop;
  private final ExecutorService calls = Executors.newCachedThreadPool();
  private final JdbcTemplate store = connectTo("STORE");

  /** A pool of its own, since the connections for work may all wait for a part's locks. */
  private final JdbcTemplate endings = connectTo("DATABASE");

  Manual(Shop shop) {
    this.shop = shop;
  }

  private static JdbcTemplate connectTo(String variable) {
    var address = URI.create(System.getenv(variable));
    var pool = new HikariDataSource();
    pool.setJdbcUrl(
        "jdbc:postgresql://%s:%d%s?user=postgres&sslmode=disable"
            .formatted(address.getHost(), address.getPort(), address.getPath()));
    return new JdbcTemplate(pool);
  }

  @PostMapping("/orders")
  void order(int number, @RequestParam List<Integer> accounts, String stock, boolean fails)
      throws InterruptedException, ExecutionException {
    var call = prepare(number, accounts, -1, () -> post("/stock", number, "accounts=" + stock));
    try {
      call.get();
    } catch (ExecutionException error) {
      finish(number, "rollback");
      throw error;
    }
    if (!fails) {
      store.update("INSERT INTO decision VALUES (?)", number);
    }
    var op = fails ? "rollback" : "commit";
    var finished = post("/finish", number, "op=" + op);
    finish(number, op);
    finished.get();
    if (fails) {
      throw new IllegalStateException("This order is meant to fail.");
    }
  }

  @PostMapping("/stock")
  void stock(int number, @RequestParam List<Integer> accounts) {
    prepare(number, accounts, 1, () -> null);
  }

  @PostMapping("/finish")
  void finish(int number, String op) {
    var verb = op.equals("commit") ? "COMMIT" : "ROLLBACK";
    endings.execute(verb + " PREPARED 'shop-" + number + "'");
  }

  /** The driver sends no COMMIT after the PREPARE, since its session has no transaction then. */
  private <T> T prepare(int number, List<Integer> accounts, int cents, Supplier<T> afterWork) {
    return shop.transactions.execute(_ -> {
      shop.runStatements(number, accounts, cents);
      var result = afterWork.get();
      shop.jdbc.execute("PREPARE TRANSACTION 'shop-" + number + "'");
      return result;
    });
  }

  private Future<?> post(String path, int number, String query) {
    var address = path + "?number=" + number + "&" + query;
    return calls.submit(() -> shop.client.post().uri(address).retrieve().toBodilessEntity());
  }
}
