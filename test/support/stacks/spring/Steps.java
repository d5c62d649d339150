package steps;

import com.zaxxer.hikari.HikariDataSource;
import invalid.nemcon.*;
import jakarta.servlet.DispatcherType;
import jakarta.servlet.Filter;
import jakarta.servlet.http.*;
import java.io.File;
import java.io.Serializable;
import java.net.URI;
import java.util.*;
import java.util.concurrent.CompletableFuture;
import javax.sql.DataSource;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.ImportAutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.boot.tomcat.autoconfigure.servlet.TomcatServletWebServerAutoConfiguration;
import org.springframework.boot.web.error.*;
import org.springframework.boot.web.servlet.FilterRegistrationBean;
import org.springframework.boot.webmvc.autoconfigure.DispatcherServletAutoConfiguration;
import org.springframework.context.annotation.*;
import org.springframework.core.env.Environment;
import org.springframework.core.io.ClassPathResource;
import org.springframework.core.type.AnnotatedTypeMetadata;
import org.springframework.http.*;
import org.springframework.http.client.SimpleClientHttpRequestFactory;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.init.ResourceDatabasePopulator;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.security.access.AccessDeniedException;
import org.springframework.security.web.access.ExceptionTranslationFilter;
import org.springframework.security.web.csrf.*;
import org.springframework.session.jdbc.config.annotation.SpringSessionDataSource;
import org.springframework.session.jdbc.config.annotation.web.http.EnableJdbcHttpSession;
import org.springframework.session.web.http.SessionRepositoryFilter;
import org.springframework.stereotype.Controller;
import org.springframework.transaction.*;
import org.springframework.transaction.support.*;
import org.springframework.web.bind.annotation.*;
import org.springframework.web.client.RestClient;
import org.springframework.web.server.ResponseStatusException;
import org.springframework.web.servlet.ModelAndView;
import org.springframework.web.servlet.config.annotation.EnableWebMvc;
import org.springframework.web.servlet.mvc.method.annotation.StreamingResponseBody;
import org.springframework.web.servlet.support.RequestContextUtils;
import org.springframework.web.util.HtmlUtils;

/**
 * A Spring Boot service with the starter: `Steps URL PORT`. It knows the steps of the tests in
 * test/suites/stacks/, and has a shop. Tests kill it often, so it names its beans, which is faster
 * than a scan.
 */
@Configuration(proxyBeanMethods = false)
@ImportAutoConfiguration({
  NemconAutoConfiguration.class,
  TomcatServletWebServerAutoConfiguration.class,
  DispatcherServletAutoConfiguration.class
})
@EnableWebMvc
@Import({Steps.Shop.class, Steps.SessionsInDatabase.class})
public class Steps {
  static boolean isOnMySql;

  static class Rejected extends RuntimeException {
    Rejected(String message) {
      super(message);
    }
  }

  static class Catalog {
    String item() {
      return "lamp";
    }
  }

  /**
   * A session-scoped bean. One in memory has a service that is not Serializable, as such beans
   * often do.
   */
  record Cart(List<String> items, Catalog catalog) implements Serializable {}

  static class HasSessionsInDatabase implements Condition {
    @Override
    public boolean matches(ConditionContext context, AnnotatedTypeMetadata metadata) {
      return !context.getEnvironment().getProperty("SESSIONS", "server").equals("server");
    }
  }

  /**
   * With SESSIONS=elsewhere the store has a pool of its own, and so does not join, as Redis would
   * not.
   */
  @Configuration(proxyBeanMethods = false)
  @Conditional(HasSessionsInDatabase.class)
  @EnableJdbcHttpSession
  static class SessionsInDatabase {
    SessionsInDatabase(DataSource dataSource) {
      var schema =
          new ResourceDatabasePopulator(
              new ClassPathResource(
                  "org/springframework/session/jdbc/schema-"
                      + (isOnMySql ? "mysql" : "postgresql")
                      + ".sql"));
      // The tables exist after a restart.
      schema.setContinueOnError(true);
      schema.execute(dataSource);
    }

    @Bean
    @SpringSessionDataSource
    @ConditionalOnProperty(name = "SESSIONS", havingValue = "elsewhere")
    static DataSource sessionDataSource(Environment settings) {
      return dataSource(settings);
    }

    /** Spring Boot's starter registers the filter for error pages too. */
    @Bean
    static FilterRegistrationBean<Filter> sessionFilter(SessionRepositoryFilter<?> filter) {
      var registration = new FilterRegistrationBean<Filter>(filter);
      registration.setDispatcherTypes(
          DispatcherType.REQUEST, DispatcherType.ASYNC, DispatcherType.ERROR);
      registration.setOrder(SessionRepositoryFilter.DEFAULT_ORDER);
      return registration;
    }
  }

  @Bean
  static ErrorPageRegistrar errorPage() {
    return registry -> registry.addErrorPages(new ErrorPage("/error"));
  }

  @Bean
  @Primary
  static DataSource dataSource(Environment settings) {
    var url = URI.create(settings.getRequiredProperty("database"));
    var pool = new HikariDataSource();
    var driver = isOnMySql ? "mysql" : "postgresql";
    var query = isOnMySql && url.getRawQuery() != null ? "?" + url.getRawQuery() : "";
    pool.setJdbcUrl(
        "jdbc:" + driver + "://" + url.getHost() + ":" + url.getPort() + url.getPath() + query);
    var account = url.getUserInfo().split(":", 2);
    pool.setUsername(account[0]);
    if (account.length > 1) {
      pool.setPassword(account[1]);
    }
    pool.setMinimumIdle(1);
    return pool;
  }

  @Bean
  static PlatformTransactionManager transactionManager(DataSource dataSource) {
    return new JdbcTransactionManager(dataSource);
  }

  @Bean
  @Scope("session")
  static Cart cart(Environment settings) {
    var isInMemory = settings.getProperty("SESSIONS", "server").equals("server");
    return new Cart(new ArrayList<>(), isInMemory ? new Catalog() : null);
  }

  @Bean
  static FilterRegistrationBean<Filter> csrfFilter() {
    var registration =
        new FilterRegistrationBean<Filter>(new CsrfFilter(new HttpSessionCsrfTokenRepository()));
    registration.addUrlPatterns("/shop", "/orders/shop");
    registration.setOrder(-101);
    return registration;
  }

  @Bean
  static FilterRegistrationBean<Filter> securityFilter() {
    var filter =
        new ExceptionTranslationFilter(
            (request, response, cause) -> response.sendRedirect("/login"));
    filter.setAccessDeniedHandler((request, response, cause) -> response.sendRedirect("/login"));
    var registration = new FilterRegistrationBean<Filter>(filter);
    registration.setOrder(-100);
    return registration;
  }

  /**
   * Stands where Spring Security's chain does, and refuses every request as that refuses a
   * stranger's.
   */
  @Bean
  static FilterRegistrationBean<Filter> loginFilter() {
    var registration =
        new FilterRegistrationBean<Filter>((request, response, chain) -> {
          throw new AccessDeniedException("The user has not logged in.");
        });
    registration.addUrlPatterns("/private");
    registration.setOrder(-99);
    return registration;
  }

  @Controller
  static class Shop {
    static final TransactionDefinition NESTED =
        new DefaultTransactionDefinition(TransactionDefinition.PROPAGATION_NESTED);

    final RestClient client =
        RestClient.builder()
            .requestFactory(new SimpleClientHttpRequestFactory())
            .requestInterceptor(new NemconCalls())
            .build();
    final JdbcTemplate jdbc;
    final PlatformTransactionManager transactions;
    final ObjectProvider<Cart> cart;

    Shop(
        DataSource dataSource, PlatformTransactionManager transactions, ObjectProvider<Cart> cart) {
      jdbc = new JdbcTemplate(dataSource);
      this.transactions = transactions;
      this.cart = cart;
    }

    @RequestMapping(
        path = "/**",
        method = {RequestMethod.POST, RequestMethod.PUT})
    ModelAndView order(
        @RequestBody String body, HttpServletRequest request, HttpServletResponse response)
        throws Exception {
      var steps =
          isOnMySql
              ? "SELECT step FROM JSON_TABLE(?, '$.steps[*]' COLUMNS (step text PATH '$')) steps"
              : "SELECT json_array_elements_text(?::json -> 'steps')";
      return run(jdbc.queryForList(steps, String.class, body), request, response);
    }

    @GetMapping("/orders/direct")
    ModelAndView direct(
        @RequestBody String body, HttpServletRequest request, HttpServletResponse response)
        throws Exception {
      return order(body, request, response);
    }

    @GetMapping("/shop/add")
    String add() {
      var own = cart.getObject();
      own.items().add(own.catalog() == null ? "lamp" : own.catalog().item());
      return "redirect:/shop";
    }

    @GetMapping(path = "/shop", produces = MediaType.TEXT_HTML_VALUE)
    @ResponseBody
    String show(HttpServletRequest request) {
      var flash = RequestContextUtils.getInputFlashMap(request);
      var message = flash == null ? "" : HtmlUtils.htmlEscape((String) flash.get("message"));
      var token = (CsrfToken) request.getAttribute(CsrfToken.class.getName());
      return """
      <!doctype html>
      <p id="cart">%d</p><p id="message">%s</p>
      <form method="post" action="/orders/shop">
        <input type="hidden" name="%s" value="%s">
        <input type="text" name="steps">
        <button type="submit">Order</button>
      </form>
      """
          .formatted(
              cart.getObject().items().size(), message, token.getParameterName(), token.getToken());
    }

    @PostMapping("/orders/shop")
    ModelAndView checkOut(
        @RequestParam("steps") String steps,
        HttpServletRequest request,
        HttpServletResponse response)
        throws Exception {
      if (cart.getObject().items().isEmpty()) {
        return redirect(request, "Your cart is empty.");
      }
      var view = order("{\"steps\":" + steps + "}", request, response);
      return view != null || response.getStatus() != 200 ? view : redirect(request, "Placed.");
    }

    /** A download whose body makes a call, and consists of that call's status. */
    @PostMapping("/download")
    StreamingResponseBody download(@RequestBody String target) {
      return body -> body.write(String.valueOf(call(HttpMethod.POST, target)).getBytes());
    }

    @RequestMapping("/error")
    @ResponseBody
    String error() {
      return "Sorry.";
    }

    @PostMapping("/receipt")
    @ResponseBody
    String receipt() {
      return "Thank you.";
    }

    @ExceptionHandler
    ModelAndView rejected(Rejected error, HttpServletRequest request) {
      return redirect(request, error.getMessage());
    }

    @ExceptionHandler
    ResponseEntity<String> unavailable(NoSuchElementException error) {
      return ResponseEntity.ok(error.getMessage());
    }

    /** Returns the view that a step has chosen, or null. */
    ModelAndView run(List<String> steps, HttpServletRequest request, HttpServletResponse response)
        throws Exception {
      var open = new ArrayDeque<TransactionStatus>();
      try {
        for (var step : steps) {
          var view = runStep(step, open, request, response);
          if (view != null) {
            return view;
          }
        }
        return null;
      } finally {
        open.forEach(transactions::rollback);
      }
    }

    ModelAndView runStep(
        String step,
        Deque<TransactionStatus> open,
        HttpServletRequest request,
        HttpServletResponse response)
        throws Exception {
      var words = step.split(" ", 2);
      switch (words[0]) {
        case "CALL" -> call(HttpMethod.POST, words[1]);
        case "HOOK" ->
            new TransactionTemplate(transactions)
                .executeWithoutResult(status ->
                    TransactionSynchronizationManager.registerSynchronization(
                        new TransactionSynchronization() {
                          @Override
                          public void afterCommit() {
                            jdbc.execute(words[1]);
                          }
                        }));
        case "PUT" -> call(HttpMethod.PUT, words[1]);
        case "OUTSIDE" ->
            Nemcon.outside(() -> call(HttpMethod.POST, words[1].substring("CALL ".length())));
        case "UNKNOWN" ->
            CompletableFuture.runAsync(
                    () -> call(HttpMethod.POST, words[1].substring("CALL ".length())))
                .join();
        case "BEGIN" -> open.push(transactions.getTransaction(NESTED));
        case "COMMIT" -> transactions.commit(open.pop());
        case "ROLLBACK" -> transactions.rollback(open.pop());
        case "READ" -> jdbc.queryForList("SELECT * FROM " + words[1] + " WHERE ?", true);
        case "STATUS" -> response.setStatus(Integer.parseInt(words[1]));
        case "ANSWER" -> response.getOutputStream().write(words[1].getBytes());
        case "REDIRECT" -> response.sendRedirect("/shop");
        case "SEE_OTHER" -> response.sendRedirect("/shop", 303);
        case "ERROR" ->
            throw new ResponseStatusException(HttpStatusCode.valueOf(Integer.parseInt(words[1])));
        case "FLUSH" -> {
          response.getOutputStream().write(new byte[100_000]);
          response.flushBuffer();
          response.getOutputStream().close();
        }
        case "FORWARD" -> {
          return new ModelAndView("forward:/receipt");
        }
        case "REFUSE" -> {
          Nemcon.setRollbackOnly();
          return redirect(request, words[1]);
        }
        case "RAISE" -> throw new IllegalStateException("The handler has failed.");
        case "REJECT" -> throw new Rejected(words[1]);
        case "APOLOGIZE" -> throw new NoSuchElementException(words[1]);
        case "DENY" -> throw new AccessDeniedException("The user may not order.");
        case "EMPTY" -> cart.getObject().items().clear();
        case "RENEW" -> request.changeSessionId();
        case "LOGOUT" -> {
          request.getSession().invalidate();
          request.getSession();
        }
        case "DIE" -> die(words[1]);
        case "TRY" -> {
          try {
            return runStep(words[1], open, request, response);
          } catch (RuntimeException ignored) {
            // The next step follows.
          }
        }
        default -> jdbc.execute(step);
      }
      return null;
    }

    int call(HttpMethod method, String target) {
      var words = target.split(" ", 2);
      return client
          .method(method)
          .uri(URI.create(words[0]))
          .contentType(MediaType.APPLICATION_JSON)
          .body(words[1])
          .exchange((request, response) -> response.getStatusCode().value());
    }

    static ModelAndView redirect(HttpServletRequest request, String message) {
      if (request.getSession(false) != null) {
        RequestContextUtils.getOutputFlashMap(request).put("message", message);
      }
      return new ModelAndView("redirect:/shop");
    }

    static void die(String path) throws Exception {
      if (!new File(path).delete()) {
        return;
      }
      new ProcessBuilder("sh", "-c", "kill -KILL " + ProcessHandle.current().pid()).start();
      Thread.sleep(Long.MAX_VALUE);
    }
  }

  public static void main(String[] arguments) {
    isOnMySql = arguments[0].startsWith("mysql:");
    SpringApplication.run(
        Steps.class,
        "--spring.main.banner-mode=off",
        "--server.address=127.0.0.1",
        "--server.port=" + arguments[1],
        "--server.tomcat.basedir=.",
        "--server.tomcat.use-relative-redirects=true",
        "--server.servlet.session.tracking-modes=cookie",
        "--logging.level.root=off",
        "--database=" + arguments[0]);
    System.out.println(arguments[1]);
  }
}
