#include "harness/resilience/faultfs/volume_server.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <fuse_lowlevel.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdio>
#include <thread>
#include <utility>
#include <vector>

#include "harness/driver/file_descriptor.h"
#include "harness/resilience/faultfs/disk_throttle.h"
#include "harness/resilience/faultfs/private_mounts.h"

namespace walrus::harness {
namespace {

constexpr unsigned kVolumeQueueDepth = 128;  // A loop device has this many requests in flight.
constexpr unsigned kUnmountTimeoutS = 30;
constexpr double kImageAttributesTimeoutS = 86'400;

struct VolumeImage {
    FileDescriptor file;
    std::shared_ptr<DiskThrottle> throttle;
};

VolumeImage& image_of(fuse_req_t request) {
    return *static_cast<VolumeImage*>(fuse_req_userdata(request));
}

// Ends the process.  The harness then discards the run, instead of blaming the system under test
// for an I/O error that no scenario asked for.
[[noreturn]] void fail_volume(const Error& error) {
    fmt::print(stderr, "walrus-faultfs: {}\n", error.message);
    ::_exit(1);
}

// There is no handler for fsync, because the volume has no volatile cache.
fuse_lowlevel_ops volume_operations() {
    fuse_lowlevel_ops calls{};
    calls.init = [](void*, fuse_conn_info* connection) {
        connection->max_background = kVolumeQueueDepth;
    };
    calls.getattr = [](fuse_req_t request, fuse_ino_t, fuse_file_info*) {
        struct stat attributes {};
        ::fstat(image_of(request).file.get(), &attributes);
        fuse_reply_attr(request, &attributes, kImageAttributesTimeoutS);
    };
    calls.read = [](fuse_req_t request, fuse_ino_t, size_t size, off_t offset, fuse_file_info*) {
        image_of(request).throttle->admit(size, kernel_clock());
        std::vector<char> buffer(size);
        const ssize_t got = ::pread(image_of(request).file.get(), buffer.data(), size, offset);
        if (got < 0) fail_volume(os_error("read", "the volume's image", errno));
        fuse_reply_buf(request, buffer.data(), static_cast<size_t>(got));
    };
    calls.write = [](fuse_req_t request, fuse_ino_t, const char* data, size_t size, off_t offset,
                     fuse_file_info*) {
        image_of(request).throttle->admit(size, kernel_clock());
        const Status written =
            write_all_at(image_of(request).file.get(), std::as_bytes(std::span(data, size)),
                         static_cast<std::uint64_t>(offset), "the volume's image");
        if (!written) fail_volume(written.error());
        fuse_reply_write(request, size);
    };
    return calls;
}

}  // namespace

Status serve_volume(const std::string& image, const std::string& throttle_path) {
    // The last process of a namespace unmounts its file systems.  If this process shared the
    // namespace of the volume's ext4, it could wait for itself, and nothing could kill it.
    WALRUS_RETURN_IF_ERROR(enter_private_mounts());
    ::prctl(PR_SET_IO_FLUSHER, 1UL, 0UL, 0UL, 0UL);  // Memory reclaim must not wait for the volume.
    ::prctl(PR_SET_TIMERSLACK, 1UL);
    auto file = open_file(image, O_RDWR);
    if (!file) return std::move(file).error();
    const auto throttle = DiskThrottle::map(throttle_path);
    if (!throttle) return throttle.error();
    VolumeImage served{.file = std::move(*file), .throttle = *throttle};

    std::string program = "walrus-faultfs";
    std::string options = "-ofsname=walrus-volume,allow_other";
    std::array<char*, 2> words = {program.data(), options.data()};
    fuse_args arguments = FUSE_ARGS_INIT(2, words.data());
    const fuse_lowlevel_ops calls = volume_operations();
    fuse_session* session = fuse_session_new(&arguments, &calls, sizeof calls, &served);
    fuse_opt_free_args(&arguments);
    if (session == nullptr || fuse_session_mount(session, image.c_str()) != 0) {
        return Error{Errc::kUnsupported, fmt::format("cannot mount FUSE on {}", image)};
    }
    std::puts("ready");
    std::fflush(stdout);
    std::thread([limits = *throttle, image] {
        while (std::getchar() != EOF) continue;
        limits->set_limits({});
        ::alarm(kUnmountTimeoutS);
        ::umount2(image.c_str(), MNT_DETACH);
    }).detach();
    fuse_loop_config* config = fuse_loop_cfg_create();
    fuse_loop_cfg_set_max_threads(config, kVolumeQueueDepth);
    fuse_session_loop_mt(session, config);
    fuse_loop_cfg_destroy(config);
    return {};
}

}  // namespace walrus::harness
