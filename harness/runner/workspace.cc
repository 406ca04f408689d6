#include "harness/runner/workspace.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <system_error>

#include "harness/driver/file_descriptor.h"
#include "harness/driver/private_directory.h"
#include "harness/driver/secrets.h"
#include "harness/driver/settings.h"
#include "harness/metrics/paced_clock.h"

namespace walrus::harness {
namespace {

namespace fs = std::filesystem;

constexpr std::uint64_t kSettleNs = 10'000'000'000;
constexpr int kLogDepth = 2;                   // A server of a cluster has a directory of its own.
constexpr std::uint64_t kCalmNs = 60'000'000;  // Longer than a server rests between two files.

}  // namespace

Result<Workspace> Workspace::create(const std::string& bundle, const std::string& data,
                                    const std::string& run_name) {
    std::error_code error;
    if (fs::exists(bundle + "/result.json", error)) {
        return Error{Errc::kAlreadyExists,
                     fmt::format("{} already contains a bundle; choose another --out, or delete "
                                 "that directory",
                                 bundle)};
    }
    Workspace workspace;
    workspace.bundle_ = bundle;
    // Absolute: a relative path does not lead into the disks that scenarios mount there.
    workspace.data_ = fs::absolute(data.empty() ? bundle + "/data" : data, error).string();
    workspace.run_name_ = run_name;
    workspace.made_data_ = !fs::exists(workspace.data_, error);
    WALRUS_RETURN_IF_ERROR(make_private_directory(bundle));
    WALRUS_RETURN_IF_ERROR(make_directories(bundle + "/logs"));
    WALRUS_RETURN_IF_ERROR(make_directories(workspace.data_));
    workspace.device_ = BlockDevice::under(workspace.data_);
    return workspace;
}

Workspace Workspace::on(Testbed& testbed) const {
    Workspace moved = *this;
    moved.testbed_ = &testbed;
    moved.data_ = testbed.data();
    moved.device_ = BlockDevice::under(moved.data_);
    return moved;
}

Result<std::vector<NodePlace>> Workspace::place_nodes(const std::string& directory,
                                                      const Settings& settings) const {
    if (testbed_ == nullptr) return std::vector<NodePlace>();
    return testbed_->place_nodes(
        directory, static_cast<std::uint32_t>(SettingsReader(settings).number("nodes", 1)));
}

Result<std::string> Workspace::make_directory(const std::string& name) const {
    std::string path = fmt::format("{}/{}-{}", data_, run_name_, name);
    WALRUS_RETURN_IF_ERROR(make_directories(path));
    return path;
}

void Workspace::keep_server_logs(const std::string& directory, const std::string& label) const {
    std::error_code error;
    // With --keep-data, the directory of a failed job stays in the bundle.
    fs::remove_all(fs::path(directory) / kCredentialsDirectory, error);
    for (auto it = fs::recursive_directory_iterator(directory, error);
         !error && it != fs::recursive_directory_iterator(); it.increment(error)) {
        if (it.depth() >= kLogDepth) it.disable_recursion_pending();
        const std::string file = it->path().filename();
        const bool is_client_log = file.starts_with("client-") && file.ends_with(".log");
        std::error_code unreadable;
        if (file != "server.log" && !(is_client_log && it->file_size(unreadable) > 0)) continue;
        std::string name = fs::relative(it->path(), directory, error).generic_string();
        std::ranges::replace(name, '/', '-');
        std::error_code ignored;
        fs::copy_file(it->path(), log_path(label + "-" + name),
                      fs::copy_options::overwrite_existing, ignored);
    }
}

void Workspace::remove_directory(const std::string& directory) const {
    if (testbed_ != nullptr) testbed_->release(directory);
    std::error_code ignored;
    fs::remove_all(directory, ignored);
    settle();
}

void Workspace::close() const {
    std::error_code ignored;
    if (made_data_) fs::remove(data_, ignored);  // Only when empty.
}

void Workspace::settle() const {
    if (const auto fd = open_file(data_, O_RDONLY | O_DIRECTORY)) ::syncfs(fd->get());
    PacedClock& clock = machine_clock();
    const std::uint64_t deadline = clock.monotonic_ns() + kSettleNs;
    // Servers delete files in the background, with rests.
    for (bool calm = false; !calm && clock.monotonic_ns() < deadline;) {
        const DeviceCounters before = device_.counters();
        clock.wait_until(clock.monotonic_ns() + kCalmNs);
        const DeviceCounters done = device_.counters() - before;
        calm = device_.in_flight() == 0 && done.writes + done.discards == 0;
    }
}

}  // namespace walrus::harness
