package invalid.nemcon;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.UnaryOperator;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * The tickets and the calls of one part. It judges nothing, since nemcon does that by its report
 * (docs/internals/packages.md#beginning-a-transaction).
 */
final class Run {
  /** For a report without which the transaction aborts too. */
  static final long ABORT_PATIENCE_MS = 5_000;

  /**
   * More than any result that nemcon stores. Cut there, a longer one still fits into a request, and
   * nemcon aborts with the name of its limit.
   */
  private static final int MOST_VALUE_LENGTH = 256 * 1024;

  /** Tells nemcon whose probes it has seen. */
  private static final String PROCESS = UUID.randomUUID().toString();

  /** Keeps a stranger's text, and a ticket's secret, out of logs. */
  private static final Pattern TICKET = Pattern.compile("([\\w.-]{1,100})~");

  record Target(String participant, String address) {
    Map<String, Object> toJson() {
      return Map.of("participant", participant, "address", address);
    }
  }

  /**
   * A call with its ticket.
   *
   * @param progress the value of its header Nemcon-Call
   * @param isFutile whether the run can't commit with it, so that it is not sent
   * @param hasFailed whether it has ended without an answer
   * @param report until this has an answer, the call counts as failed
   */
  record Entry(
      Target target,
      String ticket,
      String progress,
      boolean needsProbe,
      boolean isFutile,
      AtomicBoolean hasFailed,
      Map<String, Object> report) {
    /** Whether it has ended without a plain 2xx. */
    boolean isSetback() {
      return report.get("answer") instanceof Map<?, ?> answer
          ? (int) answer.get("status") >= 300 || !((Map<?, ?>) answer.get("headers")).isEmpty()
          : hasFailed.get();
    }

    boolean repeats(Entry earlier) {
      return target.equals(earlier.target)
          && report.get("method").equals(earlier.report.get("method"))
          && report.get("path").equals(earlier.report.get("path"));
    }
  }

  private final Server server;

  /** The ticket of a request in the middle of a chain, or null if the transaction begins here. */
  private final Map<String, String> joins;

  private final List<Entry> unused = new ArrayList<>();
  private final List<Entry> calls = new ArrayList<>();
  private Deadline deadline;
  private volatile String transaction;

  /** It is null until nemcon knows of the run. */
  private Object state;

  private boolean isOver;

  /** For a request that has joined another caller's transaction. */
  Run(Server server, Map<String, String> joins) {
    this.server = server;
    this.joins = joins;
    var ticket = TICKET.matcher(joins.get("ticket"));
    transaction = ticket.lookingAt() ? ticket.group(1) : null;
  }

  /** For a transaction that begins here. */
  Run(Server server) {
    this.server = server;
    joins = null;
  }

  /** Returns its id, or null before the begin and for a malformed ticket. */
  String transaction() {
    return transaction;
  }

  /** Returns an answer as nemcon takes it. Takes what returns a header, or null. */
  static Map<String, Object> answer(int status, UnaryOperator<String> header) {
    var headers = new HashMap<String, String>();
    for (var name : List.of("nemcon-failure", "nemcon-rollback")) {
      headers.compute(name, (_, _) -> header.apply(name));
    }
    return new HashMap<>(Map.of("status", status, "headers", headers));
  }

  /** Returns nemcon's answer, whose tickets for the expected calls stay here. */
  synchronized Map<String, Object> begin(
      Map<String, ?> fields, List<Target> expected, Deadline until) {
    deadline = until;
    var request = new HashMap<String, Object>(fields);
    request.putAll(Map.of("process", PROCESS, "leftMs", Math.max(1, until.leftMs())));
    request.put("calls", expected.stream().map(Target::toJson).toList());
    var opened = server.ask("/v1/runs", request, Scope.ownOrigin().headers(), until);
    transaction = (String) opened.get("transaction");
    state = opened.get("run");
    if (opened.get("tickets") instanceof List<?> tickets) {
      for (var at = 0; at < tickets.size(); at++) {
        unused.add(entryOf(expected.get(at), (Map<?, ?>) tickets.get(at)));
      }
    }
    return opened;
  }

  /** Gives a call its ticket. */
  synchronized Entry enter(Target target, Map<String, String> call) {
    if (isOver) {
      throw new NemconException("NOT_ACTIVE", "The call has begun after the end of its work.");
    }
    if (state == null) {
      begin(Map.of("joins", joins), List.of(target), Deadline.after(TransactOptions.TIMEOUT_MS));
    }
    var setbacks = reportsOf(calls.stream().filter(Entry::isSetback));
    // After any setback nemcon is asked, since the call may then be futile.
    var entry =
        unused.stream()
            .filter(each -> setbacks.isEmpty() && each.target().equals(target))
            .findFirst()
            .orElseGet(() -> askForTicket(target, call, setbacks));
    unused.remove(entry);
    entry.report().putAll(call);
    // A report has no room for every futile call, and only the first repeat of a call changes its
    // verdict.
    if (!entry.isFutile() || repeatsSentCall(entry)) {
      calls.add(entry);
    }
    return entry;
  }

  /** Whether a call with a ticket waits for this participant's service. */
  synchronized boolean isCalling(String participant) {
    return calls.reversed().stream()
        .anyMatch(each ->
            each.target().participant().equals(participant)
                && !each.isFutile()
                && !each.report().containsKey("answer"));
  }

  synchronized List<Target> targets() {
    return calls.stream().map(Entry::target).toList();
  }

  /**
   * Reports a part that is closed. Returns null if nemcon has nothing to hear.
   *
   * @param ending the fields that say how its work has ended
   * @param morePatienceMs how long after the deadline it goes on asking
   */
  Map<String, Object> end(Part part, Map<String, ?> ending, long morePatienceMs) {
    var report = reportOf(part, ending);
    return report == null ? null : send(report, morePatienceMs);
  }

  /** Asks for the commit while the part prepares. */
  CompletableFuture<Map<String, Object>> endEarly(
      Part part, Map<String, ?> ending, long morePatienceMs) {
    var report = reportOf(part, ending);
    var threads = Thread.ofVirtual().inheritInheritableThreadLocals(false);
    return CompletableFuture.supplyAsync(() -> send(report, morePatienceMs), threads::start);
  }

  private Map<String, Object> reportOf(Part part, Map<String, ?> ending) {
    var report = new HashMap<String, Object>(ending);
    synchronized (this) {
      isOver = true;
      if (state == null) {
        return null;
      }
      report.put("run", state);
      // Only the caller who has begun the transaction knows its deadline.
      report.put("leftMs", joins == null ? deadline.leftMs() : TransactOptions.TIMEOUT_MS);
      report.put("calls", reportsOf(calls.stream()));
      report.put("unused", unused.stream().map(Entry::ticket).toList());
    }
    if (report.get("value") instanceof String value && value.length() > MOST_VALUE_LENGTH) {
      report.put("value", value.substring(0, MOST_VALUE_LENGTH));
    }
    report.compute("failure", (_, _) -> part.failure() == null ? null : part.failure().text());
    return report;
  }

  private Map<String, Object> send(Map<String, Object> report, long morePatienceMs) {
    var until = Deadline.after(Math.max(deadline.leftMs(), ABORT_PATIENCE_MS) + morePatienceMs);
    // An interrupt must not keep the transaction open, or its outcome unknown.
    var wasInterrupted = Thread.interrupted();
    try {
      return server.ask("/v1/runs/end", report, Map.of(), until);
    } catch (NemconException error) {
      if (error.isRetryable()) {
        throw error;
      }
      return abortAfter(error, report.get("leftMs"), until);
    } finally {
      if (wasInterrupted) {
        Thread.currentThread().interrupt();
      }
    }
  }

  /**
   * After the refusal of a report, the parts would keep their locks until the timeout. If an
   * earlier copy has committed, the answer says so.
   */
  private Map<String, Object> abortAfter(NemconException refusal, Object leftMs, Deadline until) {
    var report = Map.of("run", state, "leftMs", leftMs, "failure", refusal.getMessage());
    try {
      return server.ask("/v1/runs/end", report, Map.of(), until);
    } catch (NemconException _) {
      throw refusal;
    }
  }

  private boolean repeatsSentCall(Entry call) {
    var earlier = calls.reversed().stream().filter(call::repeats).findFirst();
    return earlier.isPresent() && !earlier.get().isFutile();
  }

  private static List<Map<String, Object>> reportsOf(Stream<Entry> entries) {
    return entries.map(each -> Map.copyOf(each.report())).toList();
  }

  private Entry askForTicket(
      Target target, Map<String, String> call, List<Map<String, Object>> setbacks) {
    var request = new HashMap<>(target.toJson());
    var leftMs = Math.max(1, deadline.leftMs());
    request.putAll(Map.of("run", state, "leftMs", leftMs, "calls", calls.size()));
    request.putAll(
        Map.of("method", call.get("method"), "path", call.get("path"), "setbacks", setbacks));
    // Only the caller who has begun the transaction knows its deadline.
    var until = joins == null ? deadline : Deadline.after(Math.max(leftMs, ABORT_PATIENCE_MS));
    try {
      return entryOf(target, server.ask("/v1/runs/ticket", request, Map.of(), until));
    } catch (NemconException error) {
      // A ticket may have been given, so only another run can commit.
      throw error.isRetryable()
          ? new NemconException("RESOURCE_FAILED", error.detail(), true, error)
          : error;
    }
  }

  private static Entry entryOf(Target target, Map<?, ?> given) {
    var ticket = (String) given.get("ticket");
    var report = new ConcurrentHashMap<>(target.toJson());
    report.put("ticket", ticket);
    var needsProbe = Boolean.TRUE.equals(given.get("probe"));
    var isFutile = Boolean.TRUE.equals(given.get("isFutile"));
    var progress = (String) given.get("call");
    return new Entry(target, ticket, progress, needsProbe, isFutile, new AtomicBoolean(), report);
  }
}
