import java.util.Arrays;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import kafka.server.KafkaConfig;
import kafka.server.KafkaRaftServer;
import kafka.tools.StorageTool;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.common.utils.Utils;

/**
 * Runs the nodes of a Kafka cluster in one JVM, so that a restart needs no new JVM.
 *
 * <p>The first line of output lists Kafka's error codes as CODE=NAME. Each line of input is
 * "format", "start" or "stop", followed by properties files. The host applies the command to those
 * nodes in parallel, and then prints "ok". It exits after an error and at the end of its input.
 */
public class KafkaHost {
    private static final String CLUSTER_ID = "AAAAAAAAAAAAAAAAAAAAAg";
    private static final Map<String, KafkaRaftServer> nodes = new ConcurrentHashMap<>();

    public static void main(String[] args) {
        var replies = System.out;
        System.setOut(System.err);
        for (Errors error : Errors.values()) replies.print(error.code() + "=" + error.name() + " ");
        replies.println();
        for (var input = new Scanner(System.in); input.hasNextLine(); replies.println("ok")) {
            String[] words = input.nextLine().split(" ");
            Arrays.stream(words).skip(1)
                .map(file -> CompletableFuture.runAsync(
                    () -> apply(words[0], file), task -> new Thread(task).start()))
                .toList()
                .forEach(CompletableFuture::join);
        }
        Runtime.getRuntime().halt(0);
    }

    private static void apply(String command, String file) {
        try {
            switch (command) {
                case "format" -> StorageTool.execute(
                    new String[] {"format", "-t", CLUSTER_ID, "-c", file}, System.err);
                case "start" -> {
                    var config = KafkaConfig.fromProps(Utils.loadProps(file), false);
                    nodes.put(file, new KafkaRaftServer(config, Time.SYSTEM));
                    nodes.get(file).startup();
                }
                case "stop" -> nodes.remove(file).shutdown();
                default -> throw new IllegalArgumentException("unknown command " + command);
            }
        } catch (Throwable error) {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
        }
    }
}
