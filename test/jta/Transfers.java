import com.atomikos.icatch.jta.UserTransactionManager;
import com.atomikos.jdbc.AtomikosDataSourceBean;
import jakarta.transaction.TransactionManager;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.ThreadLocalRandom;
import javax.sql.XAConnection;
import org.postgresql.xa.PGXADataSource;

/**
 * The transfers of `nemcon bench --databases postgres` under a JTA transaction manager, with its log in the working
 * directory. Arguments: the manager, the number of rows, and two JDBC addresses. Each line of the input, `THREADS
 * WARM_UP_MS MEASURE_MS`, is answered with `measured COMMITTED_IN_ALL PER_SECOND P50_MS`.
 */
public class Transfers {
  static final String ADD = "UPDATE account SET balance = balance + ? WHERE id = ?";
  static final int MOST_THREADS = 32;
  static final String STORE = "com.arjuna.ats.internal.arjuna.objectstore.hornetq.HornetqObjectStoreAdaptor";
  static int rows;

  /** One thread's way to make a transfer. */
  interface Worker {
    void transfer() throws Exception;
  }

  public static void main(String[] args) throws Exception {
    rows = Integer.parseInt(args[1]);
    var sources = List.of(source(args[2]), source(args[3]));
    var workers = args[0].equals("atomikos") ? atomikos(sources) : narayana(sources, args[0].equals("narayana-journal"));
    var input = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = input.readLine()) != null; ) {
      var words = line.split(" ");
      measure(workers.subList(0, Integer.parseInt(words[0])), Long.parseLong(words[1]), Long.parseLong(words[2]));
    }
    System.exit(0);
  }

  static PGXADataSource source(String url) {
    var source = new PGXADataSource();
    source.setUrl(url);
    return source;
  }

  /** Each thread keeps its connections, which spares Narayana a pool. */
  static List<Worker> narayana(List<PGXADataSource> sources, boolean hasJournal) throws Exception {
    if (hasJournal) System.setProperty("ObjectStoreEnvironmentBean.objectStoreType", STORE);
    TransactionManager manager = com.arjuna.ats.jta.TransactionManager.transactionManager();
    var workers = new ArrayList<Worker>();
    while (workers.size() < MOST_THREADS) {
      XAConnection[] links = {sources.get(0).getXAConnection(), sources.get(1).getXAConnection()};
      Connection[] connections = {links[0].getConnection(), links[1].getConnection()};
      workers.add(() -> {
        manager.begin();
        for (int at = 0; at < 2; at += 1) {
          manager.getTransaction().enlistResource(links[at].getXAResource());
          add(connections[at], at);
        }
        manager.commit();
      });
    }
    return workers;
  }

  /** Atomikos takes only connections from its own pools. */
  static List<Worker> atomikos(List<PGXADataSource> sources) throws Exception {
    var manager = new UserTransactionManager();
    manager.init();
    var pools = new ArrayList<AtomikosDataSourceBean>();
    for (var source : sources) {
      var pool = new AtomikosDataSourceBean();
      pool.setUniqueResourceName("bank-" + pools.size());
      pool.setXaDataSource(source);
      pool.setPoolSize(MOST_THREADS);
      pools.add(pool);
    }
    Worker worker = () -> {
      manager.begin();
      for (int at = 0; at < 2; at += 1)
        try (var connection = pools.get(at).getConnection()) {
          add(connection, at);
        }
      manager.commit();
    };
    return java.util.Collections.nCopies(MOST_THREADS, worker);
  }

  /** The driver keeps the statement's plan from its fifth use on. */
  static void add(Connection connection, int server) throws Exception {
    try (PreparedStatement statement = connection.prepareStatement(ADD)) {
      statement.setLong(1, server == 0 ? -1 : 1);
      statement.setInt(2, 1 + ThreadLocalRandom.current().nextInt(rows));
      if (statement.executeUpdate() != 1) throw new IllegalStateException("no such account");
    }
  }

  static void measure(List<Worker> workers, long warmUpMs, long measureMs) throws Exception {
    long from = System.nanoTime() + warmUpMs * 1_000_000;
    long until = from + measureMs * 1_000_000;
    var loops = new ArrayList<Callable<List<long[]>>>();
    for (var worker : workers)
      loops.add(() -> {
        var times = new ArrayList<long[]>();
        for (long began = System.nanoTime(), ended; began < until; began = ended) {
          worker.transfer();
          times.add(new long[] {began, ended = System.nanoTime()});
        }
        return times;
      });
    var threads = Executors.newFixedThreadPool(workers.size());
    var all = new ArrayList<long[]>();
    try {
      for (var loop : threads.invokeAll(loops)) all.addAll(loop.get());
    } finally {
      threads.shutdown();
    }
    long[] took = all.stream().filter(t -> t[1] >= from && t[1] < until).mapToLong(t -> t[1] - t[0]).sorted().toArray();
    double p50Ms = took.length == 0 ? Double.NaN : took[took.length / 2] / 1e6;
    System.out.println("measured " + all.size() + " " + took.length * 1e3 / measureMs + " " + p50Ms);
  }
}
