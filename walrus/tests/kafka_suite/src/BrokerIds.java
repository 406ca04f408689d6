package walrus.suite;

import com.fasterxml.jackson.core.JsonParser;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.reflect.Modifier;
import java.nio.ByteBuffer;
import java.util.Collection;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.ByteBufferAccessor;
import org.apache.kafka.common.protocol.Message;
import org.apache.kafka.common.protocol.MessageUtil;

/** Shifts the broker ids in a message. Kafka's tests count brokers from 0, and Walrus from 1. */
enum BrokerIds {
    TO_WALRUS(1), TO_TEST(-1);

    private static final Map<String, Set<String>> ID_FIELDS = new ConcurrentHashMap<>();
    private final int distance;

    BrokerIds(int distance) {
        this.distance = distance;
    }

    /** Negative ids mean "no broker", and stay as they are. */
    int shift(int id) {
        return id < 0 || id + distance < 0 ? id : id + distance;
    }

    /** Returns the frame with shifted ids. Its position must be at the end of its header. */
    ByteBuffer shift(ByteBuffer frame, ApiMessage body, short version) throws Exception {
        var names = ID_FIELDS.computeIfAbsent(body.getClass().getSimpleName(), BrokerIds::idFields);
        if (names.isEmpty()) return frame;
        int headerBytes = frame.position();
        body.read(new ByteBufferAccessor(frame), version);
        if (!shiftFields(body, names)) return frame;
        var bytes = MessageUtil.toByteBufferAccessor(body, version).buffer();
        return ByteBuffer.allocate(headerBytes + bytes.remaining())
            .put(frame.array(), 0, headerBytes).put(bytes);
    }

    /** Returns true if a field at any depth has changed. */
    private boolean shiftFields(Object value, Set<String> names) throws Exception {
        boolean changed = false;
        if (value instanceof Collection<?> items)
            for (var item : items) changed |= shiftFields(item, names);
        if (!(value instanceof Message)) return changed;
        for (var field : value.getClass().getDeclaredFields()) {
            if (Modifier.isStatic(field.getModifiers())) continue;
            field.setAccessible(true);
            Object old = field.get(value);
            if (names.contains(field.getName().toLowerCase())) {
                field.set(value, shiftValue(old, value));
                changed |= !Objects.equals(old, field.get(value));
            } else {
                changed |= shiftFields(old, names);
            }
        }
        return changed;
    }

    private Object shiftValue(Object value, Object struct) throws Exception {
        if (value instanceof Integer id) return shift(id);
        if (value instanceof List<?> ids) return ids.stream().map(id -> shift((int) id)).toList();
        if (value instanceof String name && name.matches("\\d{1,6}")) {
            byte type = (byte) struct.getClass().getMethod("resourceType").invoke(struct);
            if (type == ConfigResource.Type.BROKER.id()) return "" + shift(Integer.parseInt(name));
        }
        return value;
    }

    /** Returns the lower-case names of the fields with broker ids, from the message's schema. */
    private static Set<String> idFields(String className) {
        var path = "/common/message/" + className.replaceAll("Data$", ".json");
        try (var schema = BrokerIds.class.getResourceAsStream(path)) {
            var names = new HashSet<String>();
            if (className.contains("Config")) names.add("resourcename");
            var mapper = new ObjectMapper().enable(JsonParser.Feature.ALLOW_COMMENTS);
            collectIdFields(mapper.readTree(schema), names);
            return names;
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }

    private static void collectIdFields(JsonNode node, Set<String> names) {
        var name = node.path("name").asText().toLowerCase();
        if (node.path("entityType").asText().equals("brokerId") || name.matches("nodeid|leaderid"))
            names.add(name);
        node.forEach(child -> collectIdFields(child, names));
    }
}
