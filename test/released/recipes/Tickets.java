import jakarta.persistence.EntityManager;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.transaction.support.TransactionTemplate;

record Tickets(TransactionTemplate transactions, JdbcTemplate jdbc, EntityManager entities) {
  void joined(String ticket, Runnable work) {
    transactions.executeWithoutResult(status -> {
      var last = jdbc.queryForObject("SELECT nemcon.join_checked(?)", String.class, ticket);
      work.run();
      if (status.isRollbackOnly()) throw new IllegalStateException("The work has asked for a rollback.");
      entities.flush();
      jdbc.execute(last);
    });
  }
}
