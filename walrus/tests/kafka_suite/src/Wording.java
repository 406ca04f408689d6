package walrus.suite;

import java.util.function.Consumer;

/** Lets a test continue after an error message that differs from Kafka's. The test still fails. */
public final class Wording {
    /** Receives the errors of the running test. */
    static final ThreadLocal<Consumer<String>> ERRORS = new ThreadLocal<>();

    /** Records a failed assertEquals and returns true, if both of its values are sentences. */
    public static boolean defer(Object expected, Object actual) {
        if (ERRORS.get() == null || !isSentence(expected) || !isSentence(actual)) return false;
        ERRORS.get().accept("wording: expected <" + expected + "> but was <" + actual + ">");
        return true;
    }

    private static boolean isSentence(Object value) {
        return value instanceof String text && text.split(" ").length >= 4;
    }
}
