package bookshop;

import feign.FeignException;
import invalid.nemcon.Atomic;
import invalid.nemcon.NemconException;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.cloud.openfeign.EnableFeignClients;
import org.springframework.cloud.openfeign.FeignClient;
import org.springframework.http.ResponseEntity;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.web.bind.annotation.*;

/**
 * Four services for bookshop.test.ts. The checkout calls the stock and the orders, and the orders
 * call the accounts. Only the checkout knows of nemcon. The first argument names the service's
 * class, the others are properties, and it prints its port.
 */
public class Bookshop {
  static final int PRICE = 7;

  @FeignClient("stock")
  interface StockClient {
    @PostMapping("/take")
    void take(@RequestParam int id, @RequestParam int book);
  }

  @FeignClient("orders")
  interface OrdersClient {
    @PostMapping("/place")
    int place(@RequestParam int id, @RequestParam int customer);
  }

  @FeignClient("accounts")
  interface AccountsClient {
    @PostMapping("/charge")
    void charge(@RequestParam int id, @RequestParam int customer, @RequestParam int amount);
  }

  static class Cancelled extends RuntimeException {}

  /** Has no database, so the participant of the orders stores its keys. */
  @EnableAutoConfiguration
  @EnableFeignClients(clients = {StockClient.class, OrdersClient.class})
  @RestController
  public static class Checkout {
    @Autowired StockClient stock;
    @Autowired OrdersClient orders;

    @Atomic(key = "'purchase ' + #id", keyAt = "orders")
    @PostMapping("/buy")
    public String buy(int id, int customer, int book, boolean cancels) {
      stock.take(id, book);
      var amount = orders.place(id, customer);
      if (cancels) {
        throw new Cancelled();
      }
      return "paid " + amount;
    }

    @ExceptionHandler
    String cancelled(Cancelled error) {
      return "cancelled";
    }

    @ExceptionHandler
    ResponseEntity<String> refused(FeignException.Conflict error) {
      return ResponseEntity.ok(error.contentUTF8());
    }

    @ExceptionHandler({NemconException.class, FeignException.class})
    ResponseEntity<String> failed(RuntimeException error) {
      return ResponseEntity.status(503).body(error.toString());
    }
  }

  @EnableAutoConfiguration
  @RestController
  public static class Stock {
    @Autowired JdbcTemplate jdbc;

    @Transactional
    @PostMapping("/take")
    public ResponseEntity<String> take(int id, int book) {
      jdbc.update("INSERT INTO entry VALUES (?)", id);
      var found =
          jdbc.update("UPDATE book SET copies = copies - 1 WHERE id = ? AND copies > 0", book);
      return found == 1 ? ResponseEntity.ok("") : ResponseEntity.status(409).body("sold out");
    }
  }

  @EnableAutoConfiguration
  @EnableFeignClients(clients = AccountsClient.class)
  @RestController
  public static class Orders {
    @Autowired JdbcTemplate jdbc;
    @Autowired AccountsClient accounts;

    @Transactional
    @PostMapping("/place")
    public int place(int id, int customer) {
      jdbc.update("INSERT INTO entry VALUES (?)", id);
      accounts.charge(id, customer, PRICE);
      return PRICE;
    }

    @ExceptionHandler
    ResponseEntity<String> refused(FeignException.Conflict error) {
      return ResponseEntity.status(409).body(error.contentUTF8());
    }
  }

  @EnableAutoConfiguration
  @RestController
  public static class Accounts {
    @Autowired JdbcTemplate jdbc;

    @Transactional
    @PostMapping("/charge")
    public ResponseEntity<String> charge(int id, int customer, int amount) {
      jdbc.update("INSERT INTO entry VALUES (?)", id);
      var debit = "UPDATE account SET balance = balance - ? WHERE id = ? AND balance >= ?";
      var found = jdbc.update(debit, amount, customer, amount);
      return found == 1 ? ResponseEntity.ok("") : ResponseEntity.status(409).body("no money");
    }
  }

  public static void main(String[] arguments) throws ClassNotFoundException {
    var output = System.out;
    System.setOut(System.err);
    var service = Class.forName(Bookshop.class.getName() + "$" + arguments[0]);
    var context = SpringApplication.run(service, arguments);
    output.println(context.getEnvironment().getProperty("local.server.port"));
  }
}
