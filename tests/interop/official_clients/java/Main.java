import io.nats.client.*;
import io.nats.client.api.*;
import java.io.ByteArrayOutputStream;
import java.time.Duration;

/** The Java client's program for official_clients_test.ts. */
public class Main {
  static String work(Connection connection) throws Exception {
    Message message = connection.getStreamContext("ORDERS").getConsumerContext("worker").next();
    message.ackSync(Duration.ofSeconds(30));
    return new String(message.getData());
  }

  public static void main(String[] args) throws Exception {
    try (Connection connection = Nats.connect(args[0])) {
      JetStreamManagement management = connection.jetStreamManagement();
      management.addStream(StreamConfiguration.builder().name("ORDERS").subjects("orders.*").build());
      management.createConsumer("ORDERS", ConsumerConfiguration.builder().durable("worker").build());
      connection.jetStream().publish("orders.new", "first".getBytes());
      connection.jetStream().publish("orders.new", "second".getBytes());
      connection.keyValueManagement().create(KeyValueConfiguration.builder().name("settings").build());
      connection.keyValue("settings").put("color", "blue");
      connection.objectStoreManagement().create(ObjectStoreConfiguration.builder("files").build());
      connection.objectStore("files").put("report", "text".getBytes());
      System.out.println(work(connection));

      System.in.read();
      System.out.println(work(connection));
      System.out.println(connection.keyValue("settings").get("color").getValueAsString());
      ByteArrayOutputStream report = new ByteArrayOutputStream();
      connection.objectStore("files").get("report", report);
      System.out.println(report);
    }
  }
}
