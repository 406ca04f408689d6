// Registry BOOTSTRAP: what schema registries do.  Its state is a compacted topic, which it reads
// from the beginning at each start.
import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;

public final class Registry {
    private static final TopicPartition LOG = new TopicPartition("_schemas", 0);

    // Returns how many records that took.
    private static int restart(Map<String, Object> settings, Map<String, String> expected) {
        var state = new HashMap<String, String>();
        int read = 0;
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.assign(List.of(LOG));
            consumer.seekToBeginning(List.of(LOG));
            for (long end = consumer.endOffsets(List.of(LOG)).get(LOG); consumer.position(LOG) < end;)
                for (var record : consumer.poll(Duration.ofMillis(100))) {
                    state.compute(record.key(), (key, before) -> record.value());
                    ++read;
                }
        }
        if (!state.equals(expected)) throw new AssertionError(state + " instead of " + expected);
        return read;
    }

    public static void main(String[] arguments) throws Exception {
        var settings = new HashMap<String, Object>(Map.of("bootstrap.servers", arguments[0]));
        Admin.create(settings).createTopics(List.of(new NewTopic(LOG.topic(), 1, (short) -1).configs(Map.of(
            "cleanup.policy", "compact", "max.compaction.lag.ms", "500", "delete.retention.ms", "3000")))).all().get();
        var state = new HashMap<String, String>();
        for (String codec : List.of("gzip", "snappy", "lz4", "zstd", "none")) {
            settings.put("compression.type", codec);
            try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
                for (int version = 0; version < 200; ++version) {
                    String subject = (version % 2 == 0 ? codec : "shared") + version % 20;
                    String schema = version % 9 == 1 ? null : codec + " " + version;
                    producer.send(new ProducerRecord<>(LOG.topic(), subject, schema)).get();
                    state.compute(subject, (key, before) -> schema);
                }
            }
            restart(settings, state);
        }
        while (restart(settings, state) > state.size()) Thread.sleep(500);
    }
}
