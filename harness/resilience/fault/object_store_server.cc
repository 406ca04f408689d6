#include "harness/resilience/fault/object_store_server.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <filesystem>
#include <sstream>

#include "harness/resilience/fault/fault.h"

namespace walrus::harness {
namespace {

// Returns an object's key as the path of a URL.
std::string url_path_of_key(std::string_view key) {
    std::string path;
    for (const char c : key) {
        const auto byte = static_cast<unsigned char>(c);
        const bool is_plain =
            std::isalnum(byte) != 0 || std::ranges::count(std::string_view("/-._~"), c) > 0;
        path += is_plain ? std::string(1, c) : fmt::format("%{:02X}", byte);
    }
    return path;
}

}  // namespace

Status ObjectStoreServer::check_present() {
    if (run_to_end({.arguments = {"minio", "--version"}}, kStartTimeoutMs)) return {};
    return Error{Errc::kUnsupported,
                 "object_store needs the program minio on PATH; install MinIO (in a clone of "
                 "Walrus, scripts/setup.sh --with-minio puts it into build/tools)"};
}

Result<std::unique_ptr<ObjectStoreServer>> ObjectStoreServer::start(
    Network* network, const std::string& directory, std::vector<NodePlace>& places) {
    auto server = std::make_unique<ObjectStoreServer>(std::filesystem::absolute(directory));
    const auto port = server->ports_.next();
    if (!port) return port.error();
    const std::string& secret = server->secret_ = fmt::format("{:016x}", server->random_.next());
    WALRUS_RETURN_IF_ERROR(server->launch(*port));
    const auto nodes = server->nodes_ = static_cast<std::uint32_t>(places.size());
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

Result<std::unique_ptr<RowObjectStore>> ObjectStoreServer::start_for_row(
    const std::string& directory, std::vector<NodePlace>& places) {
    WALRUS_RETURN_IF_ERROR(check_present());
    auto server = start(nullptr, directory, places);
    if (!server) return std::move(server).error();
    return std::unique_ptr<RowObjectStore>(std::move(*server));
}

Status ObjectStoreServer::launch(std::uint16_t port) {
    constexpr std::uint64_t kMinioPollMs = 20;
    std::error_code error;
    // MinIO serves each directory as a bucket.
    std::filesystem::create_directories(directory_ + "/data/harness", error);
    if (error) return os_error("create", directory_, error.value());
    auto process = SupervisedProcess::start(
        {.arguments = {"/usr/bin/env", "HOME=" + directory_, "MINIO_UPDATE=off",
                       "MINIO_CALLHOME_ENABLE=off", "MINIO_BROWSER=off", "MINIO_ROOT_USER=harness",
                       "MINIO_ROOT_PASSWORD=" + secret_, "minio", "server", "--address",
                       address_text("127.0.0.1", port), directory_ + "/data"}});
    if (!process) return std::move(process).error();
    process_ = std::move(*process);
    for (std::uint64_t waited_ms = 0; waited_ms < kStartTimeoutMs; waited_ms += kMinioPollMs) {
        if (accepts_connections("127.0.0.1", port)) return {};
        if (process_->wait(kMinioPollMs)) return check_alive();
    }
    return Error{Errc::kTimeout, "MinIO did not start in time"};
}

Status ObjectStoreServer::run(const StepCall& call) {
    if (call.step.action == StepAction::kDownloadObjects) return download(call);
    const bool cuts = call.step.action == StepAction::kCutObjectStore;
    for (std::uint32_t node = 0; node < nodes_; ++node) {
        proxy_->set(node, {.cut = cuts});
        if (!cuts) proxy_->delay_requests(node, call.step.delay_ns);
    }
    return {};
}

// MinIO stores each object as a directory with the file xl.meta.  A LIST request would add the
// proxy's delay to the time of the download.
std::vector<std::string> ObjectStoreServer::keys(const std::string& prefix) const {
    const std::string bucket = directory_ + "/data/harness";
    std::vector<std::string> found;
    std::error_code error;
    for (std::filesystem::recursive_directory_iterator entry(bucket, error), end;
         !error && entry != end; entry.increment(error)) {
        if (entry->path().filename() != "xl.meta") continue;
        std::string key = entry->path().parent_path().lexically_relative(bucket);
        if (key.starts_with(prefix)) found.push_back(std::move(key));
    }
    std::ranges::sort(found);
    return found;
}

Status ObjectStoreServer::download(const StepCall& call) {
    constexpr std::uint64_t kDownloadTimeoutMs = 600'000;
    std::string urls;
    for (const std::string& key : keys(call.step.prefix)) {
        urls += fmt::format("url = http://127.0.0.1:{}/harness/{}\noutput = /dev/null\n",
                            proxy_->port(0), url_path_of_key(key));
    }
    if (urls.empty()) {
        return Error{
            Errc::kNotFound,
            fmt::format("cannot download objects: no key in the bucket starts with \"{}\"; "
                        "correct prefix, or wait for the uploads first",
                        call.step.prefix)};
    }
    const std::string config = directory_ + "/downloads";
    WALRUS_RETURN_IF_ERROR(write_whole_file(config, urls));
    // S3 requires the hash of a request's body, which is empty here, and curl 7 does not send it.
    const std::string body_hash =
        "x-amz-content-sha256: e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";
    const auto output = run_to_end({.arguments = {"curl",
                                                  "--disable",
                                                  "--no-progress-meter",
                                                  "--noproxy",
                                                  "*",
                                                  "--fail",
                                                  "--fail-early",
                                                  "--parallel",
                                                  "--parallel-immediate",
                                                  "--parallel-max",
                                                  std::to_string(call.step.connections),
                                                  "--aws-sigv4",
                                                  "aws:amz:us-east-1:s3",
                                                  "--user",
                                                  "harness:" + secret_,
                                                  "--header",
                                                  body_hash,
                                                  "--write-out",
                                                  "%{time_total} %{size_download}\n",
                                                  "--config",
                                                  config}},
                                   kDownloadTimeoutMs);
    if (!output) return output.error();
    std::istringstream lines(*output);
    double seconds = 0;
    for (std::uint64_t bytes = 0; lines >> seconds >> bytes;)
        call.completed(static_cast<std::uint64_t>(seconds * 1e9), bytes);
    if (lines.eof()) return {};
    return Error{Errc::kIo, "cannot parse the output of curl: " + output_excerpt(*output)};
}

Status ObjectStoreServer::check_alive() {
    if (const auto ended = process_->wait(0)) return Error{Errc::kIo, "MinIO " + ended->text()};
    return {};
}

}  // namespace walrus::harness
