import java.io.IOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.ConsumerConfig;
import org.apache.kafka.clients.producer.ProducerConfig;

/** Runs one producer or consumer for each connection. README.md describes the protocol. */
public final class ClientHost {
    static final String STAMP_HEADER = "walrus";

    private ClientHost() {}

    /** Listens on the Unix socket that the only argument names, until the process is killed. */
    public static void main(String[] arguments) throws IOException {
        try (ServerSocketChannel listener = ServerSocketChannel.open(StandardProtocolFamily.UNIX)) {
            listener.bind(UnixDomainSocketAddress.of(arguments[0]));
            while (true) {
                SocketChannel channel = listener.accept();
                new Thread(() -> serve(channel), "client").start();
            }
        }
    }

    private static void serve(SocketChannel channel) {
        try (channel) {
            Link link = new Link(channel);
            try {
                runClient(link);
            } catch (RuntimeException | LinkageError error) {
                link.send(new Link.Frame().type('E').reason(error));
            }
        } catch (IOException closed) {
            // The harness ends a client by closing its connection.
        }
    }

    private static void runClient(Link link) throws IOException {
        ByteBuffer request = link.receive();
        byte type = request.get();
        Map<String, Object> properties = new HashMap<>();
        for (int left = request.getInt(); left > 0; left--) {
            properties.put(checkedName(Link.text(request)), Link.text(request));
        }
        List<String> topics = new ArrayList<>();
        for (int left = request.getInt(); left > 0; left--) {
            topics.add(Link.text(request));
        }
        if (type == 'P') {
            new HostedProducer(link, topics).run(properties);
        } else {
            new HostedConsumer(link, topics, properties, type != 'C', type == 'W').run();
        }
    }

    /** Rejects an unknown property, which the client would ignore without an error. */
    private static String checkedName(String name) {
        if (ProducerConfig.configNames().contains(name)
                || ConsumerConfig.configNames().contains(name)
                || name.startsWith("config.providers")) {
            return name;
        }
        throw new IllegalArgumentException("there is no property " + name
                + "; remove it, or use the Java client's name for it");
    }
}
