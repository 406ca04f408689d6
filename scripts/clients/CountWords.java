// CountWords GUARANTEE BOOTSTRAP: counts words while they come; half way it begins anew from its
// changelog.
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.kstream.Produced;

public final class CountWords {
    private static KafkaStreams start(String name, String bootstrap) throws Exception {
        var settings = new Properties();
        settings.putAll(Map.of(
            "application.id", name, "processing.guarantee", name, "bootstrap.servers", bootstrap,
            "state.dir", Files.createTempDirectory(Path.of("."), "state").toString(),
            "commit.interval.ms", 100, "session.timeout.ms", 6000, "heartbeat.interval.ms", 1000,
            "topic.max.compaction.lag.ms", "1000", "default.key.serde", Serdes.StringSerde.class,
            "default.value.serde", Serdes.StringSerde.class));
        var builder = new StreamsBuilder();
        builder.<String, String>stream(name + "-lines").flatMapValues(line -> List.of(line.split(" ")))
            .groupBy((key, word) -> word).count().toStream()
            .to(name + "-counts", Produced.valueSerde(Serdes.Long()));
        var streams = new KafkaStreams(builder.build(), settings);
        streams.start();
        return streams;
    }

    public static void main(String[] arguments) throws Exception {
        String name = arguments[0];
        Map<String, Object> settings = Map.of("bootstrap.servers", arguments[1], "group.id", "of-" + name,
            "group.protocol", "consumer", "auto.offset.reset", "earliest", "isolation.level", "read_committed");
        Admin.create(settings).createTopics(List.of(new NewTopic(name + "-lines", 3, (short) -1),
            new NewTopic(name + "-counts", 3, (short) -1))).all().get();
        var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new LongDeserializer());
        consumer.subscribe(List.of(name + "-counts"));
        var sent = new TreeMap<String, Long>();
        var counted = new TreeMap<String, Long>();
        for (int half = 0; half < 2; ++half) {
            var streams = start(name, arguments[1]);
            for (int i = 0; i < 1500; ++i) {
                var words = List.of("a" + i % 7, "b" + i % 50);
                words.forEach(word -> sent.merge(word, 1L, Long::sum));
                producer.send(new ProducerRecord<>(name + "-lines", "" + i, String.join(" ", words)));
                Thread.sleep(10);
            }
            for (boolean moved = true; moved || sent.keySet().stream()
                     .anyMatch(word -> counted.getOrDefault(word, 0L) < sent.get(word));) {
                var records = consumer.poll(Duration.ofSeconds(2));
                records.forEach(record -> counted.put(record.key(), record.value()));
                moved = !records.isEmpty();
            }
            streams.close();
            streams.cleanUp();
        }
        System.out.println(sent.equals(counted) ? "exact" : sent + " were sent, counted: " + counted);
        System.exit(sent.equals(counted) || name.equals("at_least_once") ? 0 : 1);
    }
}
