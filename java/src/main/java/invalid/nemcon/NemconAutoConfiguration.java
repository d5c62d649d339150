package invalid.nemcon;

import feign.Capability;
import io.grpc.ServerInterceptor;
import jakarta.servlet.Filter;
import okhttp3.OkHttpClient;
import org.springframework.beans.factory.ListableBeanFactory;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnWebApplication;
import org.springframework.boot.web.servlet.FilterRegistrationBean;
import org.springframework.context.ApplicationEventPublisher;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Lazy;
import org.springframework.core.Ordered;
import org.springframework.core.annotation.Order;
import org.springframework.core.env.Environment;
import org.springframework.grpc.server.GlobalServerInterceptor;
import org.springframework.util.function.SingletonSupplier;
import org.springframework.web.client.RestClient;
import org.springframework.web.reactive.function.client.WebClient;

/**
 * Lets an application begin nemcon's transactions, and its servlets and gRPC servers join them.
 * Spring Boot loads this class by itself.
 */
@AutoConfiguration
public final class NemconAutoConfiguration {
  NemconAutoConfiguration() {}

  @Bean
  static ApplicationBeans nemconApplicationBeans(
      Environment environment, ListableBeanFactory beans, ApplicationEventPublisher events) {
    return new ApplicationBeans(Settings.of(environment), beans, events);
  }

  @Bean
  static Caches nemconCaches() {
    return new Caches();
  }

  @Bean
  @ConditionalOnClass(name = Locks.REGISTRY)
  static Locks nemconLocks() {
    return new Locks();
  }

  @Bean
  static TaskExecutors nemconTaskExecutors() {
    return new TaskExecutors();
  }

  @Bean
  LateWork nemconLateWork() {
    return new LateWork();
  }

  @Bean
  @Lazy(false)
  Transactions nemconTransactions(ApplicationBeans application) {
    return new Transactions(application);
  }

  @Bean
  static AtomicMethods nemconAtomicMethods(ObjectProvider<Transactions> transactions) {
    return new AtomicMethods(SingletonSupplier.of(transactions::getObject));
  }

  @Configuration(proxyBeanMethods = false)
  @ConditionalOnWebApplication(type = ConditionalOnWebApplication.Type.SERVLET)
  static class ForServlets {
    @Bean
    Sessions.Listener nemconSessionListener() {
      return new Sessions.Listener();
    }

    /** Spring Boot registers it as a listener. */
    @Bean
    Middleware nemconMiddleware(ApplicationBeans application, LateWork lateWork) {
      return new Middleware(application, lateWork);
    }

    @Bean
    FilterRegistrationBean<Filter> nemconFirstFilter(Middleware middleware) {
      return registration(middleware::doFilter, Ordered.HIGHEST_PRECEDENCE);
    }

    @Bean
    FilterRegistrationBean<Filter> nemconExceptionWatch() {
      return registration(Middleware::watchForException, Ordered.LOWEST_PRECEDENCE);
    }

    private static FilterRegistrationBean<Filter> registration(Filter filter, int order) {
      var registration = new FilterRegistrationBean<>(filter);
      registration.setOrder(order);
      return registration;
    }
  }

  @Configuration(proxyBeanMethods = false)
  @ConditionalOnClass(RestClient.class)
  static class ForHttpClients {
    @Bean
    static HttpClients nemconHttpClients() {
      return new HttpClients();
    }
  }

  @Configuration(proxyBeanMethods = false)
  @ConditionalOnClass(ServerInterceptor.class)
  static class ForGrpc {
    @Bean
    static GrpcChannels nemconGrpcChannels() {
      return new GrpcChannels();
    }

    @Bean
    @GlobalServerInterceptor
    @Order(Ordered.HIGHEST_PRECEDENCE)
    NemconGrpcServer nemconGrpcServer(ApplicationBeans application, LateWork lateWork) {
      return new NemconGrpcServer(application, lateWork);
    }
  }

  @Configuration(proxyBeanMethods = false)
  @ConditionalOnClass(WebClient.class)
  static class ForWebClient {
    /** An application whose beans are lazy needs Reactor's hook too. */
    @Bean
    @Lazy(false)
    WebClientCalls nemconWebClientCalls() {
      return new WebClientCalls();
    }
  }

  @Configuration(proxyBeanMethods = false)
  @ConditionalOnClass(OkHttpClient.class)
  static class ForOkHttp {
    @Bean
    static BeanPostProcessor nemconOkHttpClients() {
      return new BeanPostProcessor() {
        @Override
        public Object postProcessAfterInitialization(Object bean, String name) {
          return NemconOkHttp.adapt(bean);
        }
      };
    }
  }

  @Configuration(proxyBeanMethods = false)
  @ConditionalOnClass(Capability.class)
  static class ForFeign {
    @Bean
    NemconFeign nemconFeign() {
      return new NemconFeign();
    }
  }
}
