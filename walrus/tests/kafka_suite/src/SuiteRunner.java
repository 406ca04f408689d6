package walrus.suite;

import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.PrintStream;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.common.utils.internals.Exit;
import org.junit.jupiter.api.extension.ConditionEvaluationResult;
import org.junit.jupiter.api.extension.ExecutionCondition;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.platform.engine.DiscoverySelector;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.LauncherDiscoveryRequest;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

/**
 * Lists or runs test methods, and prints one line of JSON for each. All other output goes to the
 * standard error. The arguments are "list CLASS..." or "run JOBS JUNIT_ID...".
 */
public final class SuiteRunner {
    // The tests of tools replace System.out and System.err.
    private static final PrintStream OUT = System.out;
    private static final PrintStream ERR = System.err;

    /** Skips the second controller layout of a test, because Walrus has only one layout. */
    public static final class OneLayout implements ExecutionCondition {
        private final Map<String, Boolean> firstIsCombined = new ConcurrentHashMap<>();

        @Override
        public ConditionEvaluationResult evaluateExecutionCondition(ExtensionContext context) {
            if (context.getDisplayName().contains("Type=Raft-")) {
                boolean isCombined = context.getDisplayName().contains("Type=Raft-Combined");
                var method = context.getParent().orElseThrow().getUniqueId();
                if (firstIsCombined.computeIfAbsent(method, id -> isCombined) != isCombined)
                    return ConditionEvaluationResult.disabled("second controller layout");
            }
            return ConditionEvaluationResult.enabled("");
        }
    }

    public static void main(String[] args) throws Exception {
        System.setOut(ERR);
        if (args[0].equals("list")) {
            List.of(args).subList(1, args.length).forEach(SuiteRunner::list);
            return;
        }
        Exit.resetExitProcedure(); // A tool that exits now throws instead of ending the JVM.
        var pool = Executors.newFixedThreadPool(Integer.parseInt(args[1]));
        for (var id : List.of(args).subList(2, args.length)) pool.execute(() -> run(id));
        pool.shutdown();
        pool.awaitTermination(1, TimeUnit.DAYS);
        Runtime.getRuntime().halt(0); // Failed tests can leave threads behind.
    }

    static void reportCrash(String message) {
        OUT.println(object().put("crash", message));
    }

    private static void list(String className) {
        var selector = DiscoverySelectors.selectClass(className);
        var plan = LauncherFactory.create().discover(request(selector));
        for (var root : plan.getRoots())
            for (var test : plan.getDescendants(root))
                if (test.getSource().orElse(null) instanceof MethodSource source)
                    OUT.println(object().put("id", test.getUniqueId()).put("class", className)
                        .put("method", source.getMethodName()));
    }

    /** Runs a method with all of its parameters. */
    private static void run(String id) {
        var report = object().put("id", id).put("passed", 0);
        var errors = report.putArray("errors");
        var listener = new TestExecutionListener() {
            @Override
            public void executionFinished(TestIdentifier test, TestExecutionResult result) {
                var status = result.getStatus();
                if (status == TestExecutionResult.Status.SUCCESSFUL && test.isTest())
                    report.put("passed", report.get("passed").asInt() + 1);
                if (status != TestExecutionResult.Status.FAILED) return;
                var error = result.getThrowable().orElseThrow();
                var cause = error;
                while (cause.getCause() != null) cause = cause.getCause();
                errors.add(cause == error ? error.toString() : error + ", caused by " + cause);
                synchronized (ERR) {
                    ERR.println("=== " + id + " " + test.getDisplayName());
                    error.printStackTrace(ERR);
                }
            }
        };
        Wording.ERRORS.set(errors::add);
        WalrusCluster.TEST_NAME.set(id.replaceAll(".*:(\\w+)\\(.*", "$1"));
        long start = System.nanoTime();
        LauncherFactory.create().execute(request(DiscoverySelectors.selectUniqueId(id)), listener);
        long seconds = TimeUnit.NANOSECONDS.toSeconds(System.nanoTime() - start);
        OUT.println(report.put("seconds", seconds));
    }

    private static LauncherDiscoveryRequest request(DiscoverySelector selector) {
        return LauncherDiscoveryRequestBuilder.request().selectors(selector)
            .configurationParameter("junit.jupiter.extensions.autodetection.enabled", "true")
            .configurationParameter("junit.jupiter.execution.timeout.default", "150s").build();
    }

    private static ObjectNode object() {
        return JsonNodeFactory.instance.objectNode();
    }
}
