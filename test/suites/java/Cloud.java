package cloud;

import invalid.nemcon.Nemcon;
import jakarta.persistence.*;
import java.net.URI;
import java.util.*;
import java.util.concurrent.CopyOnWriteArrayList;
import org.slf4j.MDC;
import org.springframework.beans.factory.annotation.*;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.cloud.client.loadbalancer.LoadBalanced;
import org.springframework.cloud.openfeign.*;
import org.springframework.context.ApplicationContext;
import org.springframework.context.annotation.*;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.orm.jpa.JpaTransactionManager;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.support.*;
import org.springframework.web.bind.annotation.*;
import org.springframework.web.client.RestClient;
import org.springframework.web.client.RestTemplate;
import org.springframework.web.client.support.RestClientAdapter;
import org.springframework.web.reactive.function.client.WebClient;
import org.springframework.web.service.annotation.PostExchange;
import org.springframework.web.service.invoker.HttpServiceProxyFactory;

/**
 * An application with Spring Cloud and Druid for cloud.test.ts, on Spring Boot 3 and 4. Its
 * arguments are properties, and it prints its port.
 */
@SpringBootApplication
@RestController
@EnableFeignClients
public class Cloud {
  static final List<String> LOG = new CopyOnWriteArrayList<>();
  static final ThreadLocal<String> TENANT = new ThreadLocal<>();
  static final URI BY_NAME = URI.create("http://stock/");

  /** The starter can't find this one, as it can't find a library's. */
  static final List<ThreadLocal<String>> HIDDEN = List.of(new ThreadLocal<>());

  @FeignClient("stock")
  interface Stock {
    @PostMapping("/")
    void reserve();
  }

  @FeignClient("direct")
  interface DirectStock {
    @PostMapping("/")
    void reserve();

    @GetMapping("/")
    void reserveByGet();
  }

  public interface Exchange {
    @PostExchange
    void reserve(URI address);
  }

  @Entity(name = "shelf")
  public static class Shelf {
    @Id int id;

    @ManyToOne(fetch = FetchType.LAZY)
    Shelf above;

    @OneToMany(mappedBy = "above")
    List<Shelf> below;

    public int countBelow() {
      return below.size();
    }
  }

  /** Hibernate makes this by its name. */
  public static class Tenants
      implements org.hibernate.context.spi.CurrentTenantIdentifierResolver<String> {
    @Override
    public String resolveCurrentTenantIdentifier() {
      return Objects.requireNonNullElse(HIDDEN.get(0).get(), "public");
    }

    @Override
    public boolean validateExistingCurrentSessions() {
      return false;
    }
  }

  @Configuration
  static class Clients {
    @Bean
    @LoadBalanced
    RestTemplate balancedTemplate() {
      return new RestTemplate();
    }

    @Bean
    RestClient ownRestClient() {
      return RestClient.create();
    }

    @Bean
    WebClient ownWebClient() {
      return WebClient.create();
    }

    /** Spring Boot's own builders stay beside those that are no default. */
    @Bean(defaultCandidate = false)
    @LoadBalanced
    RestClient.Builder balancedRestClients() {
      return RestClient.builder();
    }

    @Bean(defaultCandidate = false)
    @LoadBalanced
    WebClient.Builder balancedWebClients() {
      return WebClient.builder();
    }
  }

  /** A read before the request has its tenant would keep a wrong region. */
  final ThreadLocal<String> region = ThreadLocal.withInitial(() -> TENANT.get() + "ern");

  final ThreadLocal<String> user =
      ThreadLocal.withInitial(() -> Optional.<String>empty().orElseThrow());

  @Autowired ApplicationContext beans;
  @Autowired JdbcTemplate jdbc;
  @Autowired PlatformTransactionManager manager;
  @Autowired RestClient.Builder restClients;
  @Autowired WebClient.Builder webClients;
  @PersistenceContext EntityManager entities;

  @Value("${stock}")
  URI stock;

  @GetMapping("/log")
  String log() {
    return String.join(", ", LOG);
  }

  @DeleteMapping("/log")
  void forget() {
    LOG.clear();
  }

  @PostMapping("/{atomic}/{way}")
  void handle(@PathVariable("way") String way, @RequestParam("then") String ending) {
    jdbc.update("INSERT INTO sale (id) VALUES (?)", "a");
    if (ending.equals("undo")) {
      new TransactionTemplate(manager)
          .executeWithoutResult(status -> {
            follow(way);
            status.setRollbackOnly();
          });
      return;
    }
    follow(way);
    if (ending.equals("refuse")) {
      Nemcon.setRollbackOnly();
    }
    if (ending.equals("conflict") && LOG.add("run") && LOG.size() == 1) {
      jdbc.execute("SELECT lose()");
    }
  }

  void follow(String way) {
    switch (way) {
      case "supports", "not_supported" ->
          afterCommit(
              way, () -> LOG.add("sold " + jdbc.queryForList("SELECT id FROM sale").size()));
      case "thread" -> List.of("north", "south").forEach(this::commitAs);
      case "hidden-tenant" -> {
        HIDDEN.get(0).set("north");
        afterCommit("required", () -> attempt("INSERT INTO sale (id) VALUES ('late')"));
        HIDDEN.get(0).remove();
      }
      case "lazy" -> {
        var shelf = entities.find(Shelf.class, 2);
        afterCommit(
            "required", () -> LOG.add(shelf.countBelow() + " of " + shelf.above.countBelow()));
      }
      case "guarded" -> {
        var count = jdbc.queryForObject("SELECT count(*) FROM sale", Integer.class);
        jdbc.update("UPDATE sale SET id = ? WHERE id = 'a'", "a" + count);
      }
      case "injection" -> attempt("DELETE FROM sale WHERE id = 'b' OR 1 = 1 /* all */");
      default -> call(way);
    }
  }

  void call(String way) {
    switch (way) {
      case "RestClient" -> post(restClients.build(), stock);
      case "WebClient" -> post(webClients.build(), stock);
      case "RestTemplate" -> templateOfBoot().postForLocation(stock, null);
      case "interface" ->
          HttpServiceProxyFactory.builderFor(RestClientAdapter.create(restClients.build()))
              .build()
              .createClient(Exchange.class)
              .reserve(stock);
      case "own-RestClient" -> post(beans.getBean(RestClient.class), stock);
      case "own-WebClient" -> post(beans.getBean(WebClient.class), stock);
      case "balanced-RestTemplate" ->
          beans.getBean(RestTemplate.class).postForLocation(BY_NAME, null);
      case "balanced-RestClient" ->
          post(beans.getBean("balancedRestClients", RestClient.Builder.class).build(), BY_NAME);
      case "balanced-WebClient" ->
          post(beans.getBean("balancedWebClients", WebClient.Builder.class).build(), BY_NAME);
      case "Feign" -> beans.getBean(Stock.class).reserve();
      case "direct-POST" -> ignoreError(beans.getBean(DirectStock.class)::reserve);
      case "direct-GET" -> ignoreError(beans.getBean(DirectStock.class)::reserveByGet);
      default -> throw new IllegalArgumentException(way);
    }
  }

  /** The builder's package differs between the versions. */
  RestTemplate templateOfBoot() {
    var builder = beans.getBean("restTemplateBuilder");
    try {
      return (RestTemplate) builder.getClass().getMethod("build").invoke(builder);
    } catch (ReflectiveOperationException error) {
      throw new IllegalStateException(error);
    }
  }

  static void post(RestClient client, URI address) {
    client.post().uri(address).retrieve().toBodilessEntity();
  }

  static void post(WebClient client, URI address) {
    client.post().uri(address).retrieve().toBodilessEntity().block();
  }

  static void ignoreError(Runnable call) {
    try {
      call.run();
    } catch (RuntimeException refused) {
      LOG.add("ignored");
    }
  }

  void attempt(String sql) {
    try {
      jdbc.update(sql);
    } catch (RuntimeException error) {
      var cause = error.getCause().getMessage();
      LOG.add(cause.replaceFirst("(?s).*(injection violation|TaskDecorator).*", "$1"));
    }
  }

  void commitAs(String tenant) {
    TENANT.set(tenant);
    user.set(region.get());
    MDC.put("tenant", tenant);
    afterCommit(
        "required", () -> LOG.add(TENANT.get() + " " + user.get() + " " + MDC.get("tenant")));
    TENANT.remove();
    region.remove();
    user.remove();
    MDC.clear();
  }

  void afterCommit(String propagation, Runnable work) {
    // The manager keeps its class.
    var transaction = new TransactionTemplate(beans.getBean(JpaTransactionManager.class));
    transaction.setPropagationBehaviorName("PROPAGATION_" + propagation.toUpperCase(Locale.ROOT));
    transaction.executeWithoutResult(status ->
        TransactionSynchronizationManager.registerSynchronization(
            new TransactionSynchronization() {
              @Override
              public void afterCommit() {
                work.run();
              }
            }));
  }

  public static void main(String[] arguments) {
    var output = System.out;
    System.setOut(System.err);
    var context = SpringApplication.run(Cloud.class, arguments);
    output.println(context.getEnvironment().getProperty("local.server.port"));
  }
}
