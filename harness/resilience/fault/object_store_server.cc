#include "harness/resilience/fault/object_store_server.h"

#include <fmt/format.h>

#include <filesystem>

#include "harness/resilience/fault/fault.h"

namespace walrus::harness {

Status ObjectStoreServer::check_present() {
    if (run_to_end({.arguments = {"minio", "--version"}}, kStartTimeoutMs)) return {};
    return Error{Errc::kUnsupported,
                 "object_store needs the program minio on PATH; scripts/setup.sh --with-minio puts "
                 "it into build/tools"};
}

Result<std::unique_ptr<ObjectStoreServer>> ObjectStoreServer::start(
    Network* network, const std::string& directory, std::vector<NodePlace>& places) {
    auto server = std::make_unique<ObjectStoreServer>(std::filesystem::absolute(directory));
    const auto port = server->ports_.next();
    if (!port) return port.error();
    const std::string secret = fmt::format("{:016x}", server->random_.next());
    WALRUS_RETURN_IF_ERROR(server->launch(*port, secret));
    const auto nodes = static_cast<std::uint32_t>(places.size());
    auto proxy = ObjectStoreProxy::start(network, nodes, *port);
    if (!proxy) return std::move(proxy).error();
    server->proxy_ = std::move(*proxy);
    for (std::uint32_t node = 0; node < nodes; ++node) {
        std::vector<std::string>& prefix = places[node].command_prefix;
        prefix.insert(
            prefix.end(),
            {"/usr/bin/env", "--unset=AWS_PROFILE", "--unset=AWS_SESSION_TOKEN",
             "--unset=AWS_ENDPOINT_URL_S3", "AWS_EC2_METADATA_DISABLED=true", "no_proxy=127.0.0.1",
             "AWS_REGION=us-east-1", "AWS_ACCESS_KEY_ID=harness", "AWS_SECRET_ACCESS_KEY=" + secret,
             fmt::format("AWS_ENDPOINT_URL=http://127.0.0.1:{}", server->proxy_->port(node))});
    }
    return server;
}

Status ObjectStoreServer::launch(std::uint16_t port, const std::string& secret) {
    constexpr std::uint64_t kMinioPollMs = 20;
    std::error_code error;
    // MinIO serves each directory as a bucket.
    std::filesystem::create_directories(directory_ + "/data/harness", error);
    if (error) return os_error("create", directory_, error.value());
    auto process = SupervisedProcess::start(
        {.arguments = {"/usr/bin/env", "HOME=" + directory_, "MINIO_UPDATE=off",
                       "MINIO_CALLHOME_ENABLE=off", "MINIO_BROWSER=off", "MINIO_ROOT_USER=harness",
                       "MINIO_ROOT_PASSWORD=" + secret, "minio", "server", "--address",
                       address_text("127.0.0.1", port), directory_ + "/data"}});
    if (!process) return std::move(process).error();
    process_ = std::move(*process);
    for (std::uint64_t waited_ms = 0; waited_ms < kStartTimeoutMs; waited_ms += kMinioPollMs) {
        if (accepts_connections("127.0.0.1", port)) return {};
        if (process_->wait(kMinioPollMs)) return check_alive();
    }
    return Error{Errc::kTimeout, "MinIO did not start in time"};
}

Status ObjectStoreServer::check_alive() {
    if (const auto ended = process_->wait(0)) return Error{Errc::kIo, "MinIO " + ended->text()};
    return {};
}

}  // namespace walrus::harness
