package billing;

import static java.nio.file.StandardOpenOption.APPEND;
import static java.nio.file.StandardOpenOption.CREATE;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.springframework.amqp.core.BindingBuilder;
import org.springframework.amqp.core.Declarables;
import org.springframework.amqp.core.Queue;
import org.springframework.amqp.core.TopicExchange;
import org.springframework.amqp.rabbit.annotation.RabbitListener;
import org.springframework.amqp.rabbit.core.RabbitTemplate;
import org.springframework.amqp.rabbit.retry.MessageRecoverer;
import org.springframework.amqp.rabbit.retry.RepublishMessageRecoverer;
import org.springframework.amqp.support.converter.Jackson2JsonMessageConverter;
import org.springframework.amqp.support.converter.MessageConverter;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;

/** A listener that retries a message, and then publishes it to an error exchange. */
@SpringBootApplication
public class Billing {
  public record Charge(String payment) {}

  @Bean
  Declarables topology() {
    var events = new TopicExchange("events");
    var errors = new TopicExchange("errors");
    var billing = new Queue("billing");
    var failed = new Queue("billing.error");
    return new Declarables(
        events, errors, billing, failed,
        BindingBuilder.bind(billing).to(events).with("payment.*"),
        // The recoverer puts "error." before the original routing key.
        BindingBuilder.bind(failed).to(errors).with("error.#"));
  }

  @Bean
  MessageConverter converter() {
    return new Jackson2JsonMessageConverter();
  }

  @Bean
  MessageRecoverer recoverer(RabbitTemplate template) {
    return new RepublishMessageRecoverer(template, "errors");
  }

  @RabbitListener(queues = "billing")
  public void charge(Charge charge) throws IOException {
    var isFixed = Files.exists(Path.of("fixed"));
    Files.writeString(Path.of("runs"), (isFixed ? "succeeded " : "failed ") + charge.payment() + "\n", CREATE, APPEND);
    if (!isFixed) throw new IllegalStateException("The card was declined");
  }

  public static void main(String[] args) {
    var isWorker = args[0].equals("work");
    var context = SpringApplication.run(Billing.class, "--spring.rabbitmq.listener.simple.auto-startup=" + isWorker);
    if (isWorker) return;
    var template = context.getBean(RabbitTemplate.class);
    // The first connection declares the topology.
    template.execute(channel -> null);
    for (var payment : List.of(args).subList(1, args.length))
      template.convertAndSend("events", "payment.due", new Charge(payment));
    context.close();
  }
}
