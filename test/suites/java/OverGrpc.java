package overgrpc;

import static java.nio.charset.StandardCharsets.UTF_8;

import invalid.nemcon.*;
import io.grpc.*;
import io.grpc.stub.*;
import java.io.*;
import java.net.URI;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.grpc.client.GrpcChannelFactory;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.transaction.support.*;

/**
 * A service on Spring gRPC, without spring-web and servlets: `OverGrpc URL PORT`. A message has one
 * step a line, and the step `CALL TARGET` sends all later lines.
 */
@SpringBootApplication
public class OverGrpc implements BindableService {
  static final MethodDescriptor.Marshaller<String> TEXT =
      new MethodDescriptor.Marshaller<>() {
        @Override
        public InputStream stream(String text) {
          return new ByteArrayInputStream(text.getBytes(UTF_8));
        }

        @Override
        public String parse(InputStream bytes) {
          try {
            return new String(bytes.readAllBytes(), UTF_8);
          } catch (IOException error) {
            throw new UncheckedIOException(error);
          }
        }
      };
  static final MethodDescriptor<String, String> SELL =
      methodOf("Sell", MethodDescriptor.MethodType.UNARY);
  static final MethodDescriptor<String, String> LIST =
      methodOf("List", MethodDescriptor.MethodType.SERVER_STREAMING);

  /** It leads to the stock, has a retry policy, and is built by hand before Spring starts. */
  static final ManagedChannel EARLY =
      Grpc.newChannelBuilder(System.getenv("STOCK"), InsecureChannelCredentials.create())
          .defaultServiceConfig(
              Map.of(
                  "methodConfig",
                  List.of(
                      Map.of(
                          "name",
                          List.of(Map.of()),
                          "retryPolicy",
                          Map.of(
                              "maxAttempts",
                              3.0,
                              "initialBackoff",
                              "0.01s",
                              "maxBackoff",
                              "0.01s",
                              "backoffMultiplier",
                              1.0,
                              "retryableStatusCodes",
                              List.of("UNAVAILABLE", "ABORTED"))))))
          .build();

  final Set<String> seen = ConcurrentHashMap.newKeySet();
  @Autowired JdbcTemplate jdbc;
  @Autowired TransactionTemplate local;
  @Autowired GrpcChannelFactory factory;
  final Map<String, Channel> channels = new ConcurrentHashMap<>(Map.of("early", EARLY));

  static MethodDescriptor<String, String> methodOf(String name, MethodDescriptor.MethodType type) {
    return MethodDescriptor.newBuilder(TEXT, TEXT)
        .setFullMethodName("shop.Shop/" + name)
        .setType(type)
        .build();
  }

  @Override
  public ServerServiceDefinition bindService() {
    return ServerServiceDefinition.builder("shop.Shop")
        .addMethod(SELL, ServerCalls.asyncUnaryCall(this::serve))
        .addMethod(LIST, ServerCalls.asyncServerStreamingCall(this::serve))
        .build();
  }

  void serve(String steps, StreamObserver<String> answer) {
    if (steps.equals("LATER")) {
      CompletableFuture.runAsync(() -> serve("SELECT 1", answer)).join();
      return;
    }
    answer.onNext(run(steps));
    answer.onCompleted();
  }

  String run(String steps) {
    var lines = (steps + "\n").split("\n", 2);
    var rest = lines[1].strip();
    var words = (lines[0] + " ").split(" ", 2);
    var argument = words[1].strip();
    switch (words[0]) {
      case "" -> {
        return "done";
      }
      case "TRANSACT" -> {
        var options =
            TransactOptions.DEFAULTS.withAttempts(1000).withTimeout(Duration.ofMinutes(3));
        return ending(() -> Nemcon.transact(options, () -> run(rest)));
      }
      case "TRY" -> {
        return ending(() -> run(rest));
      }
      case "THREAD" -> {
        return CompletableFuture.supplyAsync(() -> run(rest)).join();
      }
      case "CALL" -> {
        return ClientCalls.blockingUnaryCall(channelTo(argument), SELL, CallOptions.DEFAULT, rest);
      }
      case "FUTURE" -> {
        var call = channelTo(argument).newCall(SELL, CallOptions.DEFAULT);
        return com.google.common.util.concurrent.Futures.getUnchecked(
            ClientCalls.futureUnaryCall(call, rest));
      }
      case "STREAM" -> {
        return ClientCalls.blockingServerStreamingCall(
                channelTo(argument), LIST, CallOptions.DEFAULT, rest)
            .next();
      }
      case "STATUS" -> throw Status.Code.valueOf(argument).toStatus().asRuntimeException();
      case "ONCE" -> {
        if (seen.add(argument)) {
          throw Status.UNAVAILABLE.asRuntimeException();
        }
      }
      case "HOOK" -> local.executeWithoutResult(_ -> addHook());
      default -> jdbc.execute(lines[0]);
    }
    return run(rest);
  }

  Channel channelTo(String target) {
    return channels.computeIfAbsent(target, factory::createChannel);
  }

  void addHook() {
    TransactionSynchronizationManager.registerSynchronization(
        new TransactionSynchronization() {
          @Override
          public void afterCompletion(int status) {
            var name = status == STATUS_COMMITTED ? "committed" : "aborted";
            local.executeWithoutResult(_ -> jdbc.update("INSERT INTO hook VALUES (?)", name));
          }
        });
  }

  static String ending(Runnable work) {
    try {
      work.run();
      return "committed";
    } catch (RuntimeException error) {
      return error.getMessage();
    }
  }

  public static void main(String[] arguments) {
    var url = URI.create(arguments[0]);
    SpringApplication.run(
        OverGrpc.class,
        "--spring.main.banner-mode=off",
        "--logging.level.root=off",
        "--spring.grpc.server.address=127.0.0.1",
        "--spring.grpc.server.port=" + arguments[1],
        "--spring.datasource.url=jdbc:postgresql://127.0.0.1:" + url.getPort() + url.getPath(),
        "--spring.datasource.username=" + url.getUserInfo());
    System.out.println(arguments[1]);
  }
}
