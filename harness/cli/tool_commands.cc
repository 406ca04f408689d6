#include "harness/cli/tool_commands.h"

#include <fcntl.h>
#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "harness/driver/file_descriptor.h"
#include "harness/runner/stream_jobs.h"
#include "harness/worker/worker.h"
#include "walrus/base/random.h"

namespace walrus::harness {
namespace {

constexpr const char* kWorkerExamples = R"(
Examples:
  walrus-harness worker --token-file token
  walrus-harness worker --listen 192.0.2.5:7070 --token-file token -F client.properties
  walrus-harness bench broker:9092 --workers 192.0.2.5,192.0.2.6 --token-file token --producers 8

The connection to a worker is not encrypted. Anyone who has the token can make the worker send load
with the credentials in its -F file, so use a trusted network or an SSH tunnel.)";

constexpr const char* kFetchExamples = R"(
Examples:
  walrus-harness fetch kafka
  walrus-harness fetch kafka 4.1.1

The jars go to ~/.cache/walrus/kafka, where the driver kafka finds them. It needs Maven and Java.)";

Result<std::string> read_or_create_token(const std::string& path) {
    auto token = read_worker_token(path);
    if (token || token.error().code != Errc::kNotFound) return token;
    SystemRandom random;
    const std::string line = fmt::format("{:016x}{:016x}\n", random.next(), random.next());
    const auto file = open_file(path, O_WRONLY | O_CREAT | O_EXCL, 0600);
    if (!file) return file.error();
    WALRUS_RETURN_IF_ERROR(write_all_at(file->get(), as_bytes(line), 0, path));
    fmt::print(stderr, "walrus-harness: created a token in {}; copy it to the other machines\n",
               path);
    return read_worker_token(path);
}

}  // namespace

ToolCommands::ToolCommands(CLI::App& app) {
    CLI::App* worker =
        app.add_subcommand("worker", "Generate load for a benchmark on another machine");
    worker->footer(kWorkerExamples);
    worker->add_option("--listen", listen_, "Address to listen on (default: 127.0.0.1:7070)");
    worker
        ->add_option("--token-file", token_file_,
                     "File with the token that a benchmark must present. A missing file is created")
        ->required();
    worker->add_option("-F,--config-file", client_file_,
                       "Client properties file with the TLS and SASL settings for the cluster");
    CLI::App* fetch = app.add_subcommand("fetch", "Download Apache Kafka, to compare against it");
    fetch->footer(kFetchExamples);
    fetch->add_option("system", system_, "The system to download: kafka")->required();
    fetch->add_option("version", version_,
                      "Version to download (default: the one of the published results)");
}

ExitCode ToolCommands::run_worker(const Registry& registry) const {
    const auto serve = [&]() -> Status {
        const auto driver = registry.find("kafka");
        if (!driver) return driver.error();
        // This reads the properties file, and does not connect.
        const auto usable =
            (*driver)->capabilities({{"address", "unused"}, {"client_file", client_file_}});
        if (!usable) return usable.error();
        const auto token = read_or_create_token(token_file_);
        if (!token) return token.error();
        raise_open_file_limit();
        const auto log = [](const std::string& line) {
            fmt::print(stderr, "walrus-harness: {}\n", line);
        };
        return serve_worker(
            **driver,
            {.listen = listen_, .token = *token, .client_file = client_file_, .log = log});
    };
    const Status failed = serve();
    complain(failed.error());
    return failed.error().code == Errc::kInvalidArgument ? ExitCode::kUsage
                                                         : ExitCode::kSetupFailed;
}

ExitCode ToolCommands::run_fetch(const Registry& registry, Output output) const {
    const auto driver = registry.find(system_);
    if (!driver) {
        complain(driver.error());
        return ExitCode::kUsage;
    }
    fmt::print(stderr, "walrus-harness: downloading {}; this can take a few minutes\n", system_);
    const auto directory = (*driver)->fetch(version_);
    if (!directory) {
        complain(directory.error());
        return directory.error().code == Errc::kInvalidArgument ? ExitCode::kUsage
                                                                : ExitCode::kSetupFailed;
    }
    if (output == Output::kJson) {
        fmt::print("{}\n", nlohmann::json{{"system", system_}, {"directory", *directory}}.dump(1));
    } else {
        fmt::print("{} is in {}\n", system_, *directory);
    }
    return ExitCode::kOk;
}

}  // namespace walrus::harness
