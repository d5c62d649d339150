import invalid.nemcon.Tickets;
import jakarta.persistence.*;
import java.io.*;
import java.net.URI;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.orm.jpa.*;
import org.springframework.orm.jpa.persistenceunit.PersistenceManagedTypes;
import org.springframework.orm.jpa.vendor.HibernateJpaVendorAdapter;
import org.springframework.transaction.support.*;

/** Spring with Hibernate as a service: see test/orm/service.ts. */
public class Spring {
  @Entity(name = "sale")
  public static class Sale {
    @Id String id;

    Sale() {}

    Sale(String id) {
      this.id = id;
    }
  }

  /** The starter's helper, whose work has a fault. */
  record Faulty(Tickets real, TransactionTemplate transactions, JdbcTemplate jdbc, EntityManager entities, String fault) {
    void joined(String ticket, Runnable work) {
      real.joined(ticket, () -> {
        work.run();
        switch (fault) {
          case "throw" -> {
            entities.flush();
            throw new IllegalStateException("sold out");
          }
          case "swallow" -> {
            try {
              jdbc.execute("SELECT 1 / 0");
            } catch (RuntimeException ignored) {}
          }
          case "rollback-only" -> transactions.executeWithoutResult(inner -> inner.setRollbackOnly());
          case "late" -> TransactionSynchronizationManager.registerSynchronization(new TransactionSynchronization() {
            public void beforeCommit(boolean readOnly) {
              entities.persist(new Sale("late"));
            }
          });
        }
      });
    }
  }

  public static void main(String[] arguments) throws Exception {
    var url = URI.create(arguments[0]);
    var account = (url.getUserInfo() + ":").split(":", -1);
    var address = "jdbc:postgresql://" + url.getHost() + ":" + url.getPort() + url.getPath();
    var source = new DriverManagerDataSource(address, account[0], account[1]);
    var factory = new LocalContainerEntityManagerFactoryBean();
    factory.setDataSource(source);
    factory.setJpaVendorAdapter(new HibernateJpaVendorAdapter());
    factory.setManagedTypes(PersistenceManagedTypes.of(Sale.class.getName()));
    factory.afterPropertiesSet();
    var entities = SharedEntityManagerCreator.createSharedEntityManager(factory.getObject());
    var transactions = new TransactionTemplate(new JpaTransactionManager(factory.getObject()));
    var jdbc = new JdbcTemplate(source);
    var real = new Tickets(transactions, jdbc, entities);
    var lines = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = lines.readLine()) != null; ) {
      var fields = line.split("\t", -1);
      var ticket = fields[1].isEmpty() ? null : fields[1];
      var id = fields[2];
      var tickets = new Faulty(real, transactions, jdbc, entities, fields[3]);
      try {
        // PAGE: tickets.joined
        System.out.println("ok");
      } catch (RuntimeException thrown) {
        System.out.println((thrown + " " + thrown.getCause()).replace('\n', ' '));
      }
    }
  }
}
