package billing;

import static java.nio.file.StandardOpenOption.APPEND;
import static java.nio.file.StandardOpenOption.CREATE;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.function.Consumer;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.cloud.stream.function.StreamBridge;
import org.springframework.context.annotation.Bean;

/** Two consumer groups of one destination. Only the first one fails. */
@SpringBootApplication
public class Billing {
  public record Charge(String payment) {}

  private static void logRun(String outcome, Charge charge) {
    try {
      Files.writeString(Path.of("runs"), outcome + " " + charge.payment() + "\n", CREATE, APPEND);
    } catch (IOException error) {
      throw new UncheckedIOException(error);
    }
  }

  @Bean
  Consumer<Charge> charge() {
    return charge -> {
      var isFixed = Files.exists(Path.of("fixed"));
      logRun(isFixed ? "succeeded" : "failed", charge);
      if (!isFixed) throw new IllegalStateException("The card was declined");
    };
  }

  @Bean
  Consumer<Charge> ship() {
    return charge -> logRun("elsewhere", charge);
  }

  public static void main(String[] args) {
    var isWorker = args[0].equals("work");
    // The binder also declares the queues of consumers that it does not start.
    var context = SpringApplication.run(Billing.class, "--spring.cloud.stream.default.consumer.auto-startup=" + isWorker);
    if (isWorker) return;
    for (var payment : List.of(args).subList(1, args.length))
      context.getBean(StreamBridge.class).send("payments", new Charge(payment));
    context.close();
  }
}
