#include "harness/resilience/faultfs/volume.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <linux/loop.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <filesystem>
#include <utility>

#include "harness/driver/program.h"
#include "harness/metrics/paced_clock.h"
#include "harness/resilience/faultfs/fault_disk.h"

namespace walrus::harness {
namespace {

constexpr int kLoopAttempts = 100;  // Another process may take a free device first.

// Opens a free loop device, and stores its name in `path`.
Result<FileDescriptor> open_free_loop_device(std::string& path) {
    const auto control = open_file("/dev/loop-control", O_RDWR);
    if (!control) return control.error();
    const int number = ::ioctl(control->get(), LOOP_CTL_GET_FREE);
    if (number < 0) return os_error("find", "a free loop device", errno);
    path = fmt::format("/dev/loop{}", number);
    return open_file(path, O_RDWR);
}

}  // namespace

Status Volume::check_present() {
    WALRUS_RETURN_IF_ERROR(FaultDisk::check_present());
    WALRUS_RETURN_IF_ERROR(find_tool("mkfs.ext4"));
    std::string path;
    const auto device = open_free_loop_device(path);
    if (device && ::geteuid() == 0) return {};
    return Error{Errc::kUnsupported,
                 fmt::format("a throttled block device needs root and loop devices{}",
                             device ? "" : ": " + device.error().message)};
}

Result<std::unique_ptr<Volume>> Volume::create(const std::string& directory,
                                               std::uint64_t size_bytes,
                                               const std::string& throttle_path) {
    std::unique_ptr<Volume> volume(new Volume());
    std::error_code error;
    volume->directory_ = std::filesystem::canonical(directory, error);
    if (error) return os_error("find", directory, error.value());
    const std::string image = volume->directory_ + "/image";
    WALRUS_RETURN_IF_ERROR(open_file(image, O_RDWR | O_CREAT | O_EXCL, 0600));
    std::filesystem::resize_file(image, size_bytes, error);
    if (error) return os_error("resize", image, error.value());
    WALRUS_RETURN_IF_ERROR(
        run_program({"mkfs.ext4", "-qF", "-b4096", "-m0", "-O", "sparse_super2,^resize_inode", "-E",
                     "lazy_itable_init=1,lazy_journal_init=1,num_backup_sb=0", image}));
    WALRUS_RETURN_IF_ERROR(volume->start_server(image, throttle_path));
    WALRUS_RETURN_IF_ERROR(volume->attach(image));
    // This also detaches the server's mount, which now lasts only as long as the loop device.
    if (::unlink(image.c_str()) != 0) return os_error("remove", image, errno);
    return volume;
}

Volume::~Volume() {
    server_socket_.reset();
    if (is_mounted_) ::umount2(directory_.c_str(), MNT_DETACH);
    device_.reset();
    while (server_ > 0 && ::waitpid(server_, nullptr, 0) < 0 && errno == EINTR) continue;
}

Status Volume::start_server(const std::string& image, const std::string& throttle_path) {
    std::array<int, 2> ends{};
    if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) != 0) {
        return os_error("create", "a socket pair", errno);
    }
    server_socket_ = FileDescriptor(ends[0]);
    FileDescriptor server_end(ends[1]);
    const std::string program = faultfs_program();
    // A SupervisedProcess would be killed with the harness, while ext4 still uses the device.
    server_ = ::fork();
    if (server_ < 0) return os_error("start", program, errno);
    if (server_ == 0) {
        // The server outlives the run's process group, so that ext4 is unmounted without errors.
        ::setpgid(0, 0);
        ::dup2(server_end.get(), STDIN_FILENO);
        ::dup2(server_end.get(), STDOUT_FILENO);
        ::close_range(STDERR_FILENO + 1, ~0U, 0);
        ::execl(program.c_str(), program.c_str(), "--volume", image.c_str(), throttle_path.c_str(),
                static_cast<char*>(nullptr));
        ::_exit(127);
    }
    server_end.reset();
    std::string line;
    for (char c = 0; ::read(server_socket_.get(), &c, 1) == 1 && c != '\n';) line += c;
    if (line == "ready") return {};
    return Error{Errc::kUnsupported, fmt::format("{} did not create a volume: {}", program,
                                                 line.empty() ? "it exited" : line)};
}

Status Volume::attach(const std::string& image) {
    const auto served = open_file(fmt::format("/proc/{}/root{}", server_, image), O_RDWR);
    if (!served) return served.error();
    loop_config config{};
    config.fd = static_cast<std::uint32_t>(served->get());
    config.info.lo_flags = LO_FLAGS_AUTOCLEAR | LO_FLAGS_DIRECT_IO;
    for (int attempt = 1;; ++attempt) {
        auto device = open_free_loop_device(device_path_);
        if (!device) return std::move(device).error();
        device_ = std::move(*device);
        if (::ioctl(device_.get(), LOOP_CONFIGURE, &config) == 0) return {};
        if (errno != EBUSY || attempt == kLoopAttempts)
            return os_error("attach", device_path_, errno);
    }
}

Status Volume::mount() {
    // Initialising inode tables in the background would use up the volume's IOPS.
    if (::mount(device_path_.c_str(), directory_.c_str(), "ext4", MS_NOATIME | MS_NOSUID | MS_NODEV,
                "noinit_itable,errors=remount-ro") != 0) {
        return os_error("mount a volume on", directory_, errno);
    }
    is_mounted_ = true;
    device_.reset();
    // Kafka does not start with a foreign directory among its logs.
    ::rmdir((directory_ + "/lost+found").c_str());
    return {};
}

Status Volume::cut_power() {
    constexpr unsigned long kShutdown = _IOR('X', 125, std::uint32_t);  // EXT4_IOC_SHUTDOWN
    constexpr std::uint32_t kWithoutFlush = 2;  // EXT4_GOING_FLAGS_NOLOGFLUSH
    constexpr std::uint64_t kReleaseTimeoutNs = 60'000'000'000;
    constexpr std::uint64_t kReleasePollNs = 10'000'000;
    // The loop device would detach itself with the mount.
    auto device = open_file(device_path_, O_RDONLY);
    if (!device) return std::move(device).error();
    device_ = std::move(*device);
    if (const auto root = open_file(directory_, O_RDONLY | O_DIRECTORY);
        !root || ::ioctl(root->get(), kShutdown, &kWithoutFlush) != 0)
        return root ? os_error("shut down the volume at", directory_, errno) : root.error();
    if (::umount2(directory_.c_str(), MNT_DETACH) != 0)
        return os_error("unmount the volume at", directory_, errno);
    is_mounted_ = false;
    // The old file system and its page cache last until the kernel has closed its last file.
    const bool is_released = machine_clock().poll_until(kReleaseTimeoutNs, kReleasePollNs, [&] {
        return static_cast<bool>(open_file(device_path_, O_RDONLY | O_EXCL));
    });
    if (is_released) return mount();
    return Error{Errc::kTimeout,
                 fmt::format("cannot cut the power of the volume at {}, because a process still "
                             "uses it; stop the processes that outlive their node",
                             directory_)};
}

Status Volume::check_alive() const {
    pollfd closed{.fd = server_socket_.get(), .events = POLLIN, .revents = 0};
    if (::poll(&closed, 1, 0) <= 0) return {};
    return Error{Errc::kIo, fmt::format("the harness's volume at {} failed during the run; check "
                                        "that the host's disk has free space",
                                        directory_)};
}

}  // namespace walrus::harness
