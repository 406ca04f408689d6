// Writes lines of kafka_clients.txt: bodies of requests and responses as Kafka's own client library
// has them, by the schemas of its messages.
//
//   java -cp 'kafka-clients-4.4.0.jar:slf4j-api-1.7.36.jar' KafkaVectors.java KEY:FIRST-LAST ...
//
// Every field of a version is set, in its order, from one counter: the number n, the string "s<n>",
// the bytes "b<n>", an id that ends with n, true (which counts too).  Tagged fields are left out.
// full: arrays of two, nothing null.  sparse: arrays of one, everything null that may be.
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.HexFormat;
import java.util.TreeMap;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.ByteBufferAccessor;
import org.apache.kafka.common.protocol.ObjectSerializationCache;
import org.apache.kafka.common.protocol.types.BoundField;
import org.apache.kafka.common.protocol.types.Schema;
import org.apache.kafka.common.protocol.types.Struct;
import org.apache.kafka.common.protocol.types.Type;
import org.apache.kafka.common.record.internal.MemoryRecords;

public final class KafkaVectors {
    private final boolean full;
    private int count;

    private KafkaVectors(boolean full) {
        this.full = full;
    }

    private Object value(Type type) {
        if (!full && type.isNullable()) return null;
        if (type instanceof Schema schema) return struct(schema);
        if (type.isArray()) {
            Object[] elements = new Object[full ? 2 : 1];
            Type element = type.arrayElementType().get();
            for (int i = 0; i < elements.length; ++i) elements[i] = value(element);
            return elements;
        }
        int n = ++count;
        String name = type.toString();
        if (name.endsWith("STRING")) return "s" + n;
        if (name.endsWith("BYTES")) return bytes("b" + n);
        if (name.endsWith("RECORDS")) return MemoryRecords.readableRecords(bytes("b" + n));
        return switch (name) {
            case "BOOLEAN" -> true;
            case "INT8" -> (byte) n;
            case "INT16" -> (short) n;
            case "UINT16" -> n;
            case "INT32" -> n;
            case "INT64" -> (long) n;
            case "FLOAT64" -> (double) n;
            case "UUID" -> new Uuid(0, n);
            default -> throw new IllegalArgumentException(name);
        };
    }

    private static ByteBuffer bytes(String text) {
        return ByteBuffer.wrap(text.getBytes(StandardCharsets.UTF_8));
    }

    private Struct struct(Schema schema) {
        Struct struct = new Struct(schema);
        for (BoundField field : schema.fields()) {
            boolean tagged = field.def.name.equals("_tagged_fields");
            struct.set(field, tagged ? new TreeMap<Integer, Object>() : value(field.def.type));
        }
        return struct;
    }

    // Schemas do not know that the struct at the end of these messages may be null.  Its mark is
    // put in here; the message's own class reads that, and writes the line.
    private static ByteBuffer withNullable(Struct struct, ByteBuffer plain, boolean full,
                                           ApiMessage message, short version) {
        Struct last = (Struct) struct.get(struct.schema().get(struct.schema().numFields() - 2));
        ByteBuffer marked = ByteBuffer.allocate(plain.capacity() + 1);
        marked.put(plain.array(), 0, plain.capacity() - 1 - last.sizeOf());
        marked.put((byte) (full ? 1 : -1));
        if (full) last.writeTo(marked);
        message.read(new ByteBufferAccessor(marked.put((byte) 0).flip()), version);
        var sizes = new ObjectSerializationCache();
        ByteBuffer buffer = ByteBuffer.allocate(message.size(sizes, version));
        message.write(new ByteBufferAccessor(buffer), sizes, version);
        return buffer;
    }

    private static void print(String direction, ApiKeys api, int version, Schema[] schemas) {
        for (boolean full : new boolean[] {true, false}) {
            Struct struct = new KafkaVectors(full).struct(schemas[version]);
            ByteBuffer buffer = ByteBuffer.allocate(struct.sizeOf());
            struct.writeTo(buffer);
            boolean asks = direction.equals("request");
            if (api == ApiKeys.DESCRIBE_TOPIC_PARTITIONS
                || api == ApiKeys.CONSUMER_GROUP_HEARTBEAT && !asks) {
                var message = asks ? api.messageType.newRequest() : api.messageType.newResponse();
                buffer = withNullable(struct, buffer, full, message, (short) version);
            }
            String hex = HexFormat.of().formatHex(buffer.array());
            System.out.printf("%s %d %d %s %s%n", direction, api.id, version,
                              full ? "full" : "sparse", hex.isEmpty() ? "-" : hex);
        }
    }

    public static void main(String[] ranges) {
        for (String range : ranges) {
            String[] words = range.split("[:-]");
            ApiKeys api = ApiKeys.forId(Integer.parseInt(words[0]));
            int last = Integer.parseInt(words[2]);
            for (int version = Integer.parseInt(words[1]); version <= last; ++version) {
                print("request", api, version, api.messageType.requestSchemas());
                print("response", api, version, api.messageType.responseSchemas());
            }
        }
    }
}
