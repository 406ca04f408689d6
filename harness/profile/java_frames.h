// Lets perf see the methods of Java programs.  This needs HotSpot 17 or later.
#pragma once

#include <sys/types.h>

#include <optional>
#include <string>

namespace walrus::harness {

// While it exists, the JVMs that this process starts keep frame pointers, and write a perf map when
// they exit.  It changes JAVA_TOOL_OPTIONS, so no other thread may use the environment meanwhile.
class JavaProfilingOptions {
public:
    JavaProfilingOptions();
    ~JavaProfilingOptions();
    JavaProfilingOptions(const JavaProfilingOptions&) = delete;
    JavaProfilingOptions& operator=(const JavaProfilingOptions&) = delete;

private:
    std::optional<std::string> original_;
};

// Asks each running JVM below the process `root` to write its perf map now, because a JVM that is
// killed writes none.  The methods of a JVM that does not respond stay without names.
void write_java_perf_maps(pid_t root);

// Removes the perf map and the socket that a JVM has left in /tmp, if its process has ended.
void remove_java_files(pid_t pid);

}  // namespace walrus::harness
