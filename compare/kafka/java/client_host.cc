#include "compare/kafka/java/client_host.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <utility>
#include <vector>

#include "compare/kafka/java/host_link.h"
#include "compare/kafka/wait_until.h"

namespace walrus::compare {
namespace {

Status compile_host(const std::string& java, const std::string& class_path,
                    const std::string& directory, std::uint64_t timeout_ms) {
    // Some installations have the compiler's module but not the program javac.
    std::vector<std::string> command = {java,         "-XX:TieredStopAtLevel=1",
                                        "-m",         "jdk.compiler/com.sun.tools.javac.Main",
                                        "-proc:none", "-cp",
                                        class_path};
    for (const auto& [name, text] : client_host_sources()) {
        command.push_back(fmt::format("{}/{}", directory, name));
        WALRUS_RETURN_IF_ERROR(harness::write_whole_file(command.back(), text));
    }
    const auto compiled = harness::run_to_end({.arguments = std::move(command)}, timeout_ms);
    if (compiled) return {};
    return Error{Errc::kUnsupported,
                 fmt::format("cannot compile the Java load generator, which needs a JDK 25 or "
                             "newer and Kafka 3.6 or newer: {}",
                             compiled.error().message)};
}

}  // namespace

Result<ClientHost> start_client_host(const std::string& java, const KafkaOptions& options,
                                     const std::string& directory) {
    std::string own = directory + "/java-client-XXXXXX";
    if (::mkdtemp(own.data()) == nullptr) return harness::os_error("create", own, errno);
    auto opened = harness::open_file(own, O_RDONLY | O_DIRECTORY);
    if (!opened) return std::move(opened).error();
    // The path of a Unix socket is limited to 107 bytes, and a class path cannot contain a colon.
    const std::string alias = fmt::format("/proc/{}/fd/{}", ::getpid(), opened->get());
    std::string class_path = alias;
    std::error_code error;
    for (const auto& jar : std::filesystem::directory_iterator(options.libs, error)) {
        if (jar.path().extension() == ".jar") class_path += ":" + jar.path().string();
    }
    WALRUS_RETURN_IF_ERROR(compile_host(java, class_path, alias, options.start_timeout_ms));
    const std::string socket = alias + "/socket";
    // The memory options leave the most CPU time to brokers on the same machine.  The working
    // directory stays, because the user's properties can have relative paths.
    const auto log = harness::open_file(own + "/server.log", O_WRONLY | O_CREAT | O_APPEND);
    if (!log) return log.error();
    auto process = harness::SupervisedProcess::start(
        {.arguments = {java, "-Xms1280m", "-Xmn1g", "-XX:+UseTransparentHugePages",
                       "-XX:+UseParallelGC", "-XX:+ExitOnOutOfMemoryError", "-XX:-UsePerfData",
                       "-XX:-UseDynamicNumberOfCompilerThreads", "-Djava.io.tmpdir=" + alias, "-cp",
                       class_path, "ClientHost", socket},
         .output = log->get(),
         .error = log->get()});
    if (!process) return std::move(process).error();
    wait_until(options.start_timeout_ms * 1'000'000,
               [&] { return HostLink::connect(socket).has_value() || (*process)->wait(0); });
    if (const auto ended = (*process)->wait(0)) {
        const std::string output = harness::read_whole_file(own + "/server.log").value_or("");
        return Error{Errc::kClosed, fmt::format("the Java load generator {}; its last output: {}",
                                                ended->text(), harness::output_excerpt(output))};
    }
    if (const auto link = HostLink::connect(socket); !link) return link.error();
    return ClientHost{std::move(*opened), std::move(*process), socket};
}

}  // namespace walrus::compare
