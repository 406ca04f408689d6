package walrus.suite;

/** Ends a test that uses an object inside Kafka's broker. Tests do not catch an Error. */
public final class NeedsInternals extends Error {
    public NeedsInternals(String object) {
        super("needs Kafka's internals: " + object);
    }
}
