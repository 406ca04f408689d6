// FlinkCopy BOOTSTRAP INPUT OUTPUT STATE_DIRECTORY [CHECKPOINT]: copies a topic exactly once.
// The job stops with a savepoint when its standard input is closed.
import java.util.Map;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.core.execution.SavepointFormatType;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

public final class FlinkCopy {
    public static void main(String[] arguments) throws Exception {
        String bootstrap = arguments[0], input = arguments[1], output = arguments[2];
        String state = "file://" + arguments[3];
        var settings = Configuration.fromMap(Map.of(
            "parallelism.default", "2",
            "execution.checkpointing.interval", "2 s",
            "execution.checkpointing.dir", state,
            "execution.checkpointing.externalized-checkpoint-retention", "RETAIN_ON_CANCELLATION",
            "rest.bind-address", "127.0.0.1",
            "jobmanager.bind-host", "127.0.0.1"));
        if (arguments.length > 4) {
            settings.setString("execution.state-recovery.path", "file://" + arguments[4]);
            // On another cluster the sink has a new uid, as walrus/docs/kafka/migration.md asks.
            settings.setString("execution.state-recovery.ignore-unclaimed-state", "true");
        }
        // The source has no consumer group, so only the checkpoint knows its offsets.
        var source = KafkaSource.<String>builder().setBootstrapServers(bootstrap).setTopics(input)
            .setProperty("isolation.level", "read_committed")
            .setValueOnlyDeserializer(new SimpleStringSchema()).build();
        var sink = KafkaSink.<String>builder().setBootstrapServers(bootstrap)
            .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE).setTransactionalIdPrefix(output)
            .setProperty("transaction.timeout.ms", "900000")
            .setRecordSerializer(KafkaRecordSerializationSchema.builder().setTopic(output)
                .setValueSerializationSchema(new SimpleStringSchema()).build())
            .build();
        var environment = StreamExecutionEnvironment.getExecutionEnvironment(settings);
        environment.fromSource(source, WatermarkStrategy.noWatermarks(), "source").uid("source")
            .sinkTo(sink).uid("sink-" + bootstrap);
        var job = environment.executeAsync();
        System.in.readAllBytes();
        job.stopWithSavepoint(false, state, SavepointFormatType.CANONICAL).get();
        System.exit(0);
    }
}
