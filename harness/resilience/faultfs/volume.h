// A block device whose speed the harness controls, with ext4 on it.
//
//   node -> ext4 -> loop device -> walrus-faultfs --volume (DiskThrottle) -> sparse image file
//
// The node sees an ordinary file system, so io_uring, O_DIRECT and the page cache work as usual.
// Each layer exists only while the layer above uses it, so a killed harness leaves nothing behind.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <memory>
#include <string>

#include "harness/driver/file_descriptor.h"
#include "walrus/base/result.h"

namespace walrus::harness {

// Used by one thread.
class Volume {
public:
    // Fails with kUnsupported, and says what is missing, if this host cannot create volumes.
    static Status check_present();
    // Creates and formats the device for `directory`, which must exist.  The image is an unlinked
    // file there.  `throttle_path` is the file of a DiskThrottle.
    static Result<std::unique_ptr<Volume>> create(const std::string& directory,
                                                  std::uint64_t size_bytes,
                                                  const std::string& throttle_path);
    // Unmounts the volume, and waits for its server to exit.
    ~Volume();
    Volume(const Volume&) = delete;
    Volume& operator=(const Volume&) = delete;

    // Mounts the empty file system.  The calling thread must have entered private mounts.  Create
    // all volumes first, because the server of a later volume would keep this mount alive.
    Status mount();
    // Discards everything that ext4 has not sent to the device, and mounts the volume again.  The
    // processes that use the volume must have been killed.
    Status cut_power();
    // Fails if the server has exited, after which every request fails.
    Status check_alive() const;

private:
    Volume() = default;
    // Starts walrus-faultfs, and returns when it serves the image.
    Status start_server(const std::string& image, const std::string& throttle_path);
    // Attaches the served image to a free loop device, which detaches itself after its last use.
    Status attach(const std::string& image);

    std::string directory_;
    pid_t server_ = -1;
    FileDescriptor server_socket_;  // The server's standard input and output.
    std::string device_path_;
    FileDescriptor device_;
    bool is_mounted_ = false;
};

}  // namespace walrus::harness
