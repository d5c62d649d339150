package invalid.nemcon;

import java.util.Arrays;
import java.util.List;
import java.util.Set;
import javax.sql.DataSource;
import org.springframework.beans.factory.ListableBeanFactory;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.context.ApplicationEventPublisher;
import org.springframework.core.task.TaskDecorator;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.support.AbstractPlatformTransactionManager;

/**
 * Finds the application's beans that a joined request uses, and adapts them while they are created.
 */
final class ApplicationBeans implements BeanPostProcessor, SmartInitializingSingleton {
  static final boolean HAS_HIBERNATE = Reflection.isPresent("org.hibernate.SessionFactory");

  private final Settings settings;
  private final ListableBeanFactory beans;
  private final ApplicationEventPublisher events;
  private volatile JoiningDataSource dataSource;
  private volatile PlatformTransactionManager transactionManager;
  private volatile Set<String> cachedTables;
  private volatile ThreadLocals threadLocals;

  ApplicationBeans(Settings settings, ListableBeanFactory beans, ApplicationEventPublisher events) {
    this.settings = settings;
    this.beans = beans;
    this.events = events;
  }

  @Override
  public Object postProcessBeforeInitialization(Object bean, String name) {
    return bean instanceof AbstractPlatformTransactionManager manager
        ? WatchedManager.of(manager, this)
        : bean;
  }

  @Override
  public Object postProcessAfterInitialization(Object bean, String name) {
    if (name.equals(settings.dataSource()) && bean instanceof DataSource target) {
      dataSource = new JoiningDataSource(target);
      return dataSource;
    }
    if (bean instanceof DataSource other && !settings.independentDataSources().contains(name)) {
      return OtherDataSources.watch(other, name);
    }
    if (StoredSession.isRepository(bean)) {
      return StoredSession.watch(bean);
    }
    return name.startsWith("clientHttp") ? Redirects.adapt(bean) : bean;
  }

  @Override
  public void afterSingletonsInstantiated() {
    threadLocals = ThreadLocals.of(beans);
    // The bean may be lazy.
    if (beans.containsBean(settings.dataSource())) {
      beans.getBean(settings.dataSource());
    }
    var names = beans.getBeanNamesForType(DataSource.class);
    if (dataSource != null || names.length == 0) {
      return;
    }
    throw new IllegalStateException(
        "nemcon finds no DataSource with the name "
            + settings.dataSource()
            + ". Set nemcon.data-source to the bean of the participant's database, one of "
            + Arrays.toString(names)
            + ".");
  }

  Settings settings() {
    return settings;
  }

  ApplicationEventPublisher events() {
    return events;
  }

  StoredResults results() {
    return new StoredResults(beans);
  }

  /** Returns null if the application has no database. */
  JoiningDataSource dataSource() {
    return dataSource;
  }

  /** Returns that of the joined database, or null if the application has none. */
  PlatformTransactionManager transactionManager() {
    if (transactionManager == null) {
      var all = beans.getBeanProvider(PlatformTransactionManager.class);
      var joined = all.stream().filter(this::usesJoinedDatabase).toList();
      var primary = joined.size() > 1 ? all.getIfUnique() : null;
      if (joined.size() > 1 && (primary == null || !joined.contains(primary))) {
        throw new NemconException(
            "CONFIG_INVALID",
            "The joined database has several transaction managers. Mark one as @Primary, or name"
                + " one by a @Transactional beside @Atomic.");
      }
      transactionManager = joined.size() == 1 ? joined.getFirst() : primary;
    }
    return transactionManager;
  }

  ThreadLocals threadLocals() {
    if (threadLocals == null) {
      // A transaction may begin while the application starts.
      return ThreadLocals.of(beans);
    }
    return threadLocals;
  }

  /** Returns the tenants that Hibernate would give this thread's next sessions. */
  List<Object> tenants() {
    return HAS_HIBERNATE ? HibernateTenants.of(beans) : List.of();
  }

  List<TaskDecorator> taskDecorators() {
    return beans.getBeanProvider(TaskDecorator.class).orderedStream().toList();
  }

  /** Returns the tables whose rows Hibernate shares among requests. */
  Set<String> cachedTables() {
    if (cachedTables == null) {
      cachedTables =
          HAS_HIBERNATE ? HibernateCache.tablesOf(beans, this::usesJoinedDatabase) : Set.of();
    }
    return cachedTables;
  }

  /**
   * Takes a transaction manager or an entity manager factory. With tenants, those of Hibernate name
   * no data source.
   */
  boolean usesJoinedDatabase(Object bean) {
    try {
      var source = (DataSource) Reflection.callByName(bean, "getDataSource");
      return source == null || JoiningDataSource.wraps(source, JoiningDataSource.class);
    } catch (ReflectiveOperationException notForJdbc) {
      return false;
    }
  }
}
