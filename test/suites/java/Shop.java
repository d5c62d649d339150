package shop;

import invalid.nemcon.Nemcon;
import invalid.nemcon.RequestFailedEvent;
import jakarta.persistence.*;
import jakarta.servlet.ServletResponse;
import jakarta.servlet.ServletResponseWrapper;
import jakarta.servlet.http.HttpServletResponse;
import java.io.StringReader;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.sql.SQLException;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.locks.ReentrantLock;
import javax.sql.DataSource;
import org.apache.ibatis.annotations.Insert;
import org.apache.ibatis.annotations.Select;
import org.apache.ibatis.session.ExecutorType;
import org.hibernate.boot.spi.SessionFactoryOptions;
import org.hibernate.cache.cfg.spi.*;
import org.hibernate.cache.spi.support.*;
import org.hibernate.engine.spi.SessionFactoryImplementor;
import org.hibernate.engine.spi.SharedSessionContractImplementor;
import org.mybatis.spring.SqlSessionFactoryBean;
import org.mybatis.spring.SqlSessionTemplate;
import org.postgresql.PGConnection;
import org.springframework.beans.factory.annotation.*;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.boot.restclient.RestTemplateBuilder;
import org.springframework.boot.web.error.*;
import org.springframework.boot.web.server.context.WebServerApplicationContext;
import org.springframework.cache.concurrent.ConcurrentMapCache;
import org.springframework.cache.transaction.TransactionAwareCacheDecorator;
import org.springframework.context.ApplicationContext;
import org.springframework.context.SmartLifecycle;
import org.springframework.context.annotation.Bean;
import org.springframework.context.event.EventListener;
import org.springframework.context.i18n.LocaleContextHolder;
import org.springframework.core.annotation.Order;
import org.springframework.core.task.TaskDecorator;
import org.springframework.jdbc.core.ConnectionCallback;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.security.authentication.TestingAuthenticationToken;
import org.springframework.security.core.context.SecurityContextHolder;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.annotation.Propagation;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.event.*;
import org.springframework.transaction.support.*;
import org.springframework.web.bind.annotation.*;
import org.springframework.web.client.RestClient;
import org.springframework.web.reactive.function.client.WebClient;
import org.springframework.web.service.annotation.PostExchange;
import org.springframework.web.service.registry.ImportHttpServices;

/**
 * An application with the ways of Spring that shop.test.ts names. Its arguments are properties, and
 * it prints its port.
 */
@SpringBootApplication
@RestController
@ImportHttpServices(Shop.Stock.class)
public class Shop {
  static final List<String> LOG = new CopyOnWriteArrayList<>();
  static final List<RequestFailedEvent> FAILURES = new CopyOnWriteArrayList<>();
  static final ThreadLocal<String> TENANT = new ThreadLocal<>();
  static final ReentrantLock LOCK = new ReentrantLock();
  static ApplicationContext context;

  record Sold(String id) {}

  record Flushed(String id) {}

  interface Stock {
    @PostExchange
    void reserve(URI address);
  }

  interface Sales {
    @Insert("INSERT INTO sale (id) VALUES (#{id})")
    void insert(String id);

    @Select("SELECT count(*) FROM sale")
    int count();
  }

  @Entity(name = "sale")
  public static class Sale {
    @Id String id;
    @Lob String note;

    @PostPersist
    void announce() {
      if (id.equals("flushed")) {
        context.publishEvent(new Flushed(id));
      }
    }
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

  @Entity(name = "rate")
  @Cacheable
  public static class Rate {
    @Id int id;
  }

  @Entity(name = "parcel")
  public static class Parcel {
    @Id
    @GeneratedValue(strategy = GenerationType.TABLE, generator = "ids")
    @TableGenerator(name = "ids", table = "ids", pkColumnName = "name", valueColumnName = "last")
    Long id;
  }

  /** A second-level cache in memory. */
  public static class Regions extends RegionFactoryTemplate {
    @Override
    protected void prepareForUse(SessionFactoryOptions options, Map<String, Object> settings) {}

    @Override
    protected void releaseFromUse() {}

    @Override
    protected DomainDataStorageAccess createDomainDataStorageAccess(
        DomainDataRegionConfig config, DomainDataRegionBuildingContext building) {
      return new Region(new ConcurrentHashMap<>());
    }

    @Override
    protected StorageAccess createQueryResultsRegionStorageAccess(
        String name, SessionFactoryImplementor factory) {
      return new Region(new ConcurrentHashMap<>());
    }

    @Override
    protected StorageAccess createTimestampsRegionStorageAccess(
        String name, SessionFactoryImplementor factory) {
      return new Region(new ConcurrentHashMap<>());
    }
  }

  record Region(Map<Object, Object> entries) implements DomainDataStorageAccess {
    @Override
    public Object getFromCache(Object key, SharedSessionContractImplementor session) {
      return entries.get(key);
    }

    @Override
    public void putIntoCache(Object key, Object value, SharedSessionContractImplementor session) {
      entries.put(key, value);
    }

    @Override
    public boolean contains(Object key) {
      return entries.containsKey(key);
    }

    @Override
    public void evictData() {
      entries.clear();
    }

    @Override
    public void evictData(Object key) {
      entries.remove(key);
    }

    @Override
    public void release() {}
  }

  static class Listeners {
    @Autowired JdbcTemplate jdbc;

    @TransactionalEventListener(phase = TransactionPhase.BEFORE_COMMIT)
    public void beforeCommit(Sold sold) {
      jdbc.update("INSERT INTO sale (id) VALUES (?)", sold.id() + "-before");
    }

    @TransactionalEventListener
    @Transactional(propagation = Propagation.REQUIRES_NEW)
    public void afterCommit(Sold sold) {
      jdbc.update("INSERT INTO sale (id) SELECT id || '-after' FROM sale WHERE id = ?", sold.id());
    }

    @Order(0)
    @TransactionalEventListener(phase = TransactionPhase.AFTER_ROLLBACK)
    public void afterRollback(Sold sold) {
      LOG.add("undone " + sold.id());
    }

    @TransactionalEventListener(phase = TransactionPhase.AFTER_COMPLETION)
    public void afterCompletion(Sold sold) {
      LOG.add("completed " + sold.id());
    }

    @TransactionalEventListener
    public void afterFlush(Flushed flushed) {
      LOG.add(flushed.id());
    }
  }

  @Autowired JdbcTemplate jdbc;
  @Autowired DataSource source;
  @Autowired PlatformTransactionManager manager;
  @Autowired RestClient.Builder restClients;
  @Autowired RestTemplateBuilder restTemplates;
  @Autowired WebClient.Builder webClients;
  @Autowired Stock stockInterface;
  @PersistenceContext EntityManager entities;

  @Value("${stock}")
  URI stock;

  @Bean
  static Listeners listeners() {
    return new Listeners();
  }

  @Bean
  static TaskDecorator tenantDecorator() {
    return task -> {
      var tenant = TENANT.get();
      return () -> {
        TENANT.set(tenant);
        task.run();
        TENANT.remove();
      };
    };
  }

  /** Notes how many listeners have sold when the web server is about to end its threads. */
  @Bean
  SmartLifecycle stopProbe() {
    return new SmartLifecycle() {
      @Override
      public void start() {}

      @Override
      public void stop() {
        commit(() ->
            jdbc.update(
                "INSERT INTO sale (id) SELECT 'stopped after ' || count(*) FROM sale WHERE id ="
                    + " 'a-after'"));
      }

      @Override
      public boolean isRunning() {
        return true;
      }

      @Override
      public int getPhase() {
        return WebServerApplicationContext.START_STOP_LIFECYCLE_PHASE + 1;
      }
    };
  }

  @Bean
  static ErrorPageRegistrar errorPage() {
    return registry -> registry.addErrorPages(new ErrorPage("/page"));
  }

  @DeleteMapping("/log")
  void forget() {
    LOG.clear();
  }

  @GetMapping("/log")
  String log() {
    return String.join(", ", LOG);
  }

  @EventListener
  void noteFailure(RequestFailedEvent event) {
    FAILURES.add(event);
    throw new IllegalStateException("The listener has failed.");
  }

  @DeleteMapping("/failures")
  String takeFailures() {
    var text = FAILURES.toString();
    FAILURES.clear();
    return text;
  }

  /** A long page, which the server may compress. */
  @RequestMapping("/page")
  String page() {
    return "Sorry.".repeat(10_000);
  }

  @PostMapping("/{atomic}/{way}")
  void handle(
      @PathVariable("way") String way,
      @RequestParam("then") String ending,
      HttpServletResponse response)
      throws Exception {
    follow(way);
    switch (ending) {
      case "refuse" -> Nemcon.setRollbackOnly();
      case "throw" -> throw new IllegalStateException("Sold out.");
      case "redirect" -> response.sendRedirect("/log");
      case "error" -> response.sendError(409);
      case "stop" -> new Thread(() -> SpringApplication.exit(context)).start();
      case "past-wrapper" -> {
        ServletResponse inner = response;
        while (inner instanceof ServletResponseWrapper wrapper) {
          inner = wrapper.getResponse();
        }
        inner.flushBuffer();
      }
      case "empty" -> response.setStatus(204);
      default -> {
        response.setContentType("text/plain");
        response.getWriter().write(page());
      }
    }
  }

  void follow(String way) throws Exception {
    switch (way) {
      case "listeners" -> {
        commit(() -> sellAndPublish("a"));
        rollBack(() -> sellAndPublish("b"));
      }
      case "flush" -> commit(() -> sell("flushed"));
      case "idle" -> commit(() -> afterCommit(() -> LOG.add("idle")));
      case "own-manager" ->
          new TransactionTemplate(new JdbcTransactionManager(source))
              .executeWithoutResult(status -> afterCommit(() -> LOG.add("own")));
      case "lazy" -> {
        commit(() -> jdbc.update("INSERT INTO shelf VALUES (1, NULL), (2, 1), (3, 1), (4, 2)"));
        commit(() -> {
          var shelf = entities.find(Shelf.class, 2);
          afterCommit(() -> LOG.add(shelf.countBelow() + " of " + shelf.above.countBelow()));
        });
      }
      case "lock" -> commit(this::sellUnderLock);
      case "resources" -> {
        commit(() -> collect("a"));
        rollBack(() -> collect("b"));
        commit(() -> List.of("c", "d").forEach(this::collect));
      }
      case "second-event" ->
          commit(() -> afterCommit(() -> context.publishEvent(new Flushed("second"))));
      case "failing" -> {
        commit(() -> afterCommit(() -> Integer.parseInt("sold out")));
        commit(() -> afterCommit(() -> LOG.add("next")));
      }
      case "thread" -> commitAsUser();
      case "cache" ->
          commit(() -> new TransactionAwareCacheDecorator(new LoggingCache()).put("a", 1));
      case "caught" -> {
        commit(() -> sellTwice("a"));
        commit(() -> insert("b"));
      }
      case "caught-with-event" ->
          commit(() -> {
            context.publishEvent(new Flushed("sold"));
            sellTwice("a");
          });
      case "read-only" -> readThenWrite();
      case "uncommitted" -> {
        var transaction = new TransactionTemplate(manager);
        transaction.setIsolationLevelName("ISOLATION_READ_UNCOMMITTED");
        transaction.executeWithoutResult(status -> insert("a"));
      }
      case "mybatis" -> useMyBatis();
      case "batch" -> {
        commit(() -> List.of("a", "b", "c").forEach(this::sell));
        commit(() ->
            entities
                .createQuery("from sale", Sale.class)
                .getResultList()
                .forEach(sale -> sale.note = null));
      }
      case "lob" -> useLargeObjects();
      case "copy" -> {
        rollBack(() -> copy("a"));
        commit(() -> copy("b"));
      }
      case "schema" -> {
        try (var own = source.getConnection()) {
          own.setSchema("tenant");
          commit(() -> insert("a"));
          own.createStatement().execute("INSERT INTO sale (id) VALUES ('b')");
          if (!own.getAutoCommit()) {
            own.commit();
          }
        }
      }
      case "notify" -> commit(() -> jdbc.execute("SELECT nemcon_notify.pg_notify('jobs', 'a')"));
      case "audit", "audit-outside" ->
          commit(() -> {
            insert("a");
            if (way.equals("audit")) {
              audit();
            } else {
              Nemcon.outside(this::audit);
            }
          });
      case "left-open" -> {
        var own = source.getConnection();
        own.setAutoCommit(false);
        own.createStatement().execute("INSERT INTO sale (id) VALUES ('a')");
      }
      case "table-ids" ->
          commit(() -> {
            insert("a");
            persistParcels();
          });
      case "table-ids-first" ->
          commit(() -> {
            persistParcels();
            insert("a");
          });
      case "cached-entity" -> commit(() -> entities.persist(new Rate()));
      case "remove-a", "remove-b" ->
          commit(() -> entities.remove(entities.find(Sale.class, way.substring(7))));
      case "overwrite" ->
          commit(() ->
              jdbc.update(
                  "UPDATE sale SET note = ? WHERE id = 'held'",
                  jdbc.queryForObject("SELECT count(*) FROM sale", Integer.class)));
      default -> call(way);
    }
  }

  void call(String way) throws Exception {
    var client = restClients.build();
    commit(() -> insert("a"));
    switch (way) {
      case "RestClient" -> client.post().uri(stock).retrieve().toBodilessEntity();
      case "RestTemplate" -> restTemplates.build().postForLocation(stock, null);
      case "WebClient" -> {
        var web = webClients.build();
        var other = web.get().uri(stock).retrieve().toBodilessEntity();
        other.flatMap(first -> web.post().uri(stock).retrieve().toBodilessEntity()).block();
      }
      case "undone-WebClient" ->
          rollBack(
              () -> webClients.build().post().uri(stock).retrieve().toBodilessEntity().block());
      case "interface" -> stockInterface.reserve(stock);
      case "HttpClient" -> {
        // PAGE: Nemcon.context()
        var post =
            request
                .version(HttpClient.Version.HTTP_1_1)
                .POST(HttpRequest.BodyPublishers.noBody())
                .build();
        HttpClient.newHttpClient().send(post, HttpResponse.BodyHandlers.discarding());
      }
      case "job" ->
          CompletableFuture.runAsync(
                  () -> {
                    // PAGE: Nemcon.outside
                  })
              .join();
      case "none" ->
          client.post().uri(stock).header("Nemcon-Context", "none").retrieve().toBodilessEntity();
      case "listener" ->
          commit(() -> afterCommit(() -> client.post().uri(stock).retrieve().toBodilessEntity()));
      case "refused" -> {
        client.post().uri(stock).retrieve().toBodilessEntity();
        // PAGE: Nemcon.setRollbackOnly
      }
      default -> throw new IllegalArgumentException(way);
    }
  }

  void commit(Runnable work) {
    new TransactionTemplate(manager).executeWithoutResult(status -> work.run());
  }

  void rollBack(Runnable work) {
    new TransactionTemplate(manager)
        .executeWithoutResult(status -> {
          work.run();
          status.setRollbackOnly();
        });
  }

  void insert(String id) {
    jdbc.update("INSERT INTO sale (id) VALUES (?)", id);
  }

  /** Uses more ids than one block of the generator has. */
  void persistParcels() {
    for (var count = 0; count < 60; count++) {
      entities.persist(new Parcel());
    }
  }

  Sale sell(String id) {
    var sale = new Sale();
    sale.id = id;
    entities.persist(sale);
    return sale;
  }

  void sellAndPublish(String id) {
    sell(id);
    context.publishEvent(new Sold(id));
  }

  void sellTwice(String id) {
    insert(id);
    try {
      insert(id);
    } catch (RuntimeException duplicate) {
      LOG.add("duplicate");
    }
  }

  void sellUnderLock() {
    LOCK.lock();
    insert("a");
    TransactionSynchronizationManager.registerSynchronization(
        new TransactionSynchronization() {
          @Override
          public void afterCompletion(int status) {
            LOCK.unlock();
            LOG.add("unlocked at " + status);
          }
        });
  }

  /** Keeps one list for each transaction, as a resource. */
  void collect(String id) {
    if (!TransactionSynchronizationManager.hasResource("ids")) {
      TransactionSynchronizationManager.bindResource("ids", new StringBuilder());
      TransactionSynchronizationManager.registerSynchronization(
          new TransactionSynchronization() {
            @Override
            public void afterCompletion(int status) {
              LOG.add(TransactionSynchronizationManager.unbindResource("ids") + " at " + status);
            }
          });
    }
    ((StringBuilder) TransactionSynchronizationManager.getResource("ids")).append(id);
  }

  void commitAsUser() {
    TENANT.set("north");
    SecurityContextHolder.getContext().setAuthentication(new TestingAuthenticationToken("ann", ""));
    LocaleContextHolder.setLocale(Locale.ITALY);
    commit(() ->
        afterCommit(() -> {
          var user = SecurityContextHolder.getContext().getAuthentication().getName();
          LOG.add(user + " " + TENANT.get() + " " + LocaleContextHolder.getLocale());
        }));
    SecurityContextHolder.getContext().setAuthentication(new TestingAuthenticationToken("bob", ""));
    SecurityContextHolder.clearContext();
    TENANT.remove();
  }

  void readThenWrite() {
    var reading = new TransactionTemplate(manager);
    reading.setReadOnly(true);
    commit(() -> insert("a"));
    try {
      reading.executeWithoutResult(status -> insert("b"));
    } catch (RuntimeException readOnly) {
      LOG.add("refused");
    }
    reading.executeWithoutResult(status -> entities.find(Sale.class, "a"));
    commit(() -> insert("c"));
  }

  void useMyBatis() throws Exception {
    var factory = new SqlSessionFactoryBean();
    factory.setDataSource(source);
    var sessions = factory.getObject();
    sessions.getConfiguration().addMapper(Sales.class);
    var simple = new SqlSessionTemplate(sessions).getMapper(Sales.class);
    var batched = new SqlSessionTemplate(sessions, ExecutorType.BATCH).getMapper(Sales.class);
    simple.insert("a");
    rollBack(() -> simple.insert("b"));
    commit(() -> List.of("c", "d").forEach(batched::insert));
    LOG.add("counted " + simple.count());
  }

  void useLargeObjects() {
    rollBack(() -> {
      var sale = new Sale();
      sale.id = "a";
      sale.note = "lost";
      entities.persist(sale);
      entities.flush();
    });
    commit(() -> sell("b").note = "kept");
    entities.clear();
    commit(() -> LOG.add(entities.find(Sale.class, "b").note));
  }

  void copy(String id) {
    jdbc.execute(
        (ConnectionCallback<Long>)
            connection -> {
              try {
                return connection
                    .unwrap(PGConnection.class)
                    .getCopyAPI()
                    .copyIn("COPY sale (id) FROM STDIN", new StringReader(id));
              } catch (java.io.IOException error) {
                throw new SQLException(error);
              }
            });
  }

  void audit() {
    var own = new TransactionTemplate(manager);
    own.setPropagationBehaviorName("PROPAGATION_REQUIRES_NEW");
    own.executeWithoutResult(status -> insert("audit"));
  }

  static void afterCommit(Runnable work) {
    TransactionSynchronizationManager.registerSynchronization(
        new TransactionSynchronization() {
          @Override
          public void afterCommit() {
            work.run();
          }
        });
  }

  static class LoggingCache extends ConcurrentMapCache {
    LoggingCache() {
      super("sales");
    }

    @Override
    public void put(Object key, Object value) {
      LOG.add("cached " + key);
    }
  }

  public static void main(String[] arguments) {
    context = SpringApplication.run(Shop.class, arguments);
    System.out.println(context.getEnvironment().getProperty("local.server.port"));
  }
}
