package listener;

import invalid.nemcon.Atomic;
import java.io.File;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Import;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.listener.DefaultErrorHandler;
import org.springframework.kafka.listener.RecordInterceptor;
import org.springframework.util.backoff.FixedBackOff;
import org.springframework.web.bind.annotation.*;
import org.springframework.web.client.RestClient;

/**
 * Two services for spring-kafka.test.ts: a listener with the example of java/README.md, and the
 * service that it calls. The first argument names the service's class, and the others are
 * properties. It prints its port, if it has one.
 */
public class Listener {
  public record Order(String id) {}

  public record Receipt(String id) {}

  /** Halts the process if the message is named after this step, and the test has asked for that. */
  static void reach(String step, String id) {
    if (id.equals(step) && new File(System.getenv("HALTS"), step).delete()) {
      Runtime.getRuntime().halt(137);
    }
  }

  static class Orders {
    @Autowired JdbcTemplate jdbc;

    void save(Order order) {
      reach("before any write", order.id());
      jdbc.update("INSERT INTO entry VALUES (?)", order.id());
      reach("after its own write", order.id());
    }
  }

  static class Stock {
    final RestClient client;

    Stock(RestClient.Builder clients, @Value("${stock}") String address) {
      client = clients.baseUrl(address).build();
    }

    Receipt reserve(String id) {
      var receipt = client.post().uri("/reserve/{id}", id).retrieve().body(Receipt.class);
      reach("after the call", id);
      return receipt;
    }
  }

  /** Notes each delivery outside its transaction, and hears of a success before Kafka does. */
  static class Deliveries implements RecordInterceptor<Object, Object> {
    @Autowired JdbcTemplate jdbc;

    @Override
    public ConsumerRecord<Object, Object> intercept(
        ConsumerRecord<Object, Object> message, Consumer<Object, Object> consumer) {
      jdbc.update("INSERT INTO delivery VALUES (?)", message.value());
      return message;
    }

    @Override
    public void success(ConsumerRecord<Object, Object> message, Consumer<Object, Object> consumer) {
      reach("before the offset is committed", (String) message.value());
    }
  }

  @EnableAutoConfiguration
  @Import({Orders.class, Stock.class, Deliveries.class})
  public static class Caller {
    @Autowired Orders orders;
    @Autowired Stock stock;

    @KafkaListener(topics = "checkout", groupId = "shop")
    // PAGE: @Atomic

    @Bean
    @ConditionalOnProperty("patient")
    DefaultErrorHandler errorHandler() {
      // PAGE: DefaultErrorHandler
    }
  }

  @EnableAutoConfiguration
  @RestController
  public static class Callee {
    @Autowired JdbcTemplate jdbc;

    @PostMapping("/reserve/{id}")
    Receipt reserve(@PathVariable String id) {
      jdbc.update("INSERT INTO entry VALUES (?)", id);
      return new Receipt(id);
    }
  }

  static void main(String[] arguments) throws ClassNotFoundException {
    var output = System.out;
    System.setOut(System.err);
    var service = Class.forName(Listener.class.getName() + "$" + arguments[0]);
    var context = SpringApplication.run(service, arguments);
    output.println(context.getEnvironment().getProperty("local.server.port", ""));
  }
}
