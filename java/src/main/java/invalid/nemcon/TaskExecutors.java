package invalid.nemcon;

import org.springframework.beans.DirectFieldAccessor;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.core.task.TaskDecorator;
import org.springframework.scheduling.concurrent.ThreadPoolTaskExecutor;

/**
 * Tells the threads of Spring's pools, as of {@code @Async}, which transaction has given them their
 * task. A bean of the type {@link TaskDecorator} would reach only Spring Boot's own executor, and
 * in Spring Boot 3 it would displace the application's decorator.
 */
final class TaskExecutors implements BeanPostProcessor {
  @Override
  public Object postProcessBeforeInitialization(Object bean, String name) {
    if (bean instanceof ThreadPoolTaskExecutor executor) {
      // The decorator has no getter.
      var own = (TaskDecorator) new DirectFieldAccessor(executor).getPropertyValue("taskDecorator");
      executor.setTaskDecorator(task -> Scope.handOver(own == null ? task : own.decorate(task)));
    }
    return bean;
  }
}
