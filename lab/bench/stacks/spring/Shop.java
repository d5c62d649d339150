package shop;

import java.util.List;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.http.HttpHeaders;
import org.springframework.http.client.SimpleClientHttpRequestFactory;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.transaction.support.TransactionTemplate;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestParam;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.client.RestClient;

/**
 * The application in Spring. ../stack.ts says what it serves, and the class path decides how it
 * commits.
 */
@SpringBootApplication
@RestController
public class Shop {
  /** Runs an order as one transaction. Without such a bean, the proxy does that, or nobody. */
  public interface Coordination {
    void run(Runnable order);

    default void runOnce(String key, Runnable order) {
      throw new UnsupportedOperationException("This way has no keys.");
    }

    default void addTo(HttpHeaders headers) {}
  }

  final JdbcTemplate jdbc;
  final TransactionTemplate transactions;
  final RestClient client;
  private final Coordination coordination;

  Shop(
      JdbcTemplate jdbc,
      TransactionTemplate transactions,
      RestClient.Builder builder,
      ObjectProvider<Coordination> bean) {
    this.jdbc = jdbc;
    this.transactions = transactions;
    this.client =
        builder
            .requestFactory(new SimpleClientHttpRequestFactory())
            .baseUrl(System.getenv("STOCK"))
            .build();
    this.coordination = bean.getIfAvailable(() -> Runnable::run);
  }

  public static void main(String[] arguments) {
    SpringApplication.run(Shop.class, arguments);
  }

  @PostMapping("/orders")
  void order(
      int number, @RequestParam List<Integer> accounts, String stock, String key, boolean fails) {
    Runnable order =
        () -> {
          book(number, accounts, -1);
          client
              .post()
              .uri("/stock?number={number}&accounts={stock}", number, stock)
              .headers(coordination::addTo)
              .retrieve()
              .toBodilessEntity();
          if (fails) {
            throw new IllegalStateException("This order is meant to fail.");
          }
        };
    if (key == null) {
      coordination.run(order);
    } else {
      coordination.runOnce(key, order);
    }
  }

  @PostMapping("/stock")
  void stock(int number, @RequestParam List<Integer> accounts) {
    book(number, accounts, 1);
  }

  private void book(int number, List<Integer> accounts, int cents) {
    transactions.executeWithoutResult(_ -> runStatements(number, accounts, cents));
  }

  void runStatements(int number, List<Integer> accounts, int cents) {
    for (int account : accounts) {
      jdbc.queryForObject("SELECT balance FROM account WHERE id = ?", Long.class, account);
      jdbc.update("UPDATE account SET balance = balance + ? WHERE id = ?", cents, account);
      jdbc.update("INSERT INTO entry VALUES (?, ?, ?)", number, account, cents);
    }
  }
}
