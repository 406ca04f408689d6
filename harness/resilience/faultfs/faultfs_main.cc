// walrus-faultfs DIRECTORY: mounts a FaultFs over a directory, says "ready", and then answers each
// line of its input with one.  The mount ends with the input, whatever became of who wrote it.
// With --volume IMAGE THROTTLE, it backs a block device instead (volume_server.h).
#include <signal.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdio>
#include <iostream>
#include <string>

#include "harness/resilience/faultfs/fault_fs.h"
#include "harness/resilience/faultfs/volume_server.h"

namespace {

void say(const std::string& line) {
    std::fputs((line + "\n").c_str(), stdout);
    std::fflush(stdout);
}

}  // namespace

int main(int argc, char** argv) {
    const bool is_volume = argc == 4 && std::string(argv[1]) == "--volume";
    if (argc != 2 && !is_volume) {
        std::fputs(
            "usage: walrus-faultfs DIRECTORY (commands: harness/resilience/faultfs/fault_fs.h)\n"
            "       walrus-faultfs --volume IMAGE THROTTLE\n",
            stderr);
        return 2;
    }
    // Of the harness's group: it says when it is over.
    ::signal(SIGINT, SIG_IGN);
    ::signal(SIGTERM, SIG_IGN);
    ::signal(SIGPIPE, SIG_IGN);
    if (is_volume) {
        const walrus::Status served = walrus::harness::serve_volume(argv[2], argv[3]);
        if (!served) say(served.error().message);
        ::_exit(served ? 0 : 1);
    }
    ::umask(0);  // The kernel has already applied the caller's umask.
    // Every inode that the kernel knows needs a descriptor.
    rlimit descriptors{};
    if (::getrlimit(RLIMIT_NOFILE, &descriptors) == 0) {
        descriptors.rlim_cur = descriptors.rlim_max;
        ::setrlimit(RLIMIT_NOFILE, &descriptors);
    }
    const auto fs = walrus::harness::FaultFs::mount(argv[1]);
    if (!fs) {
        say("error " + fs.error().message);
        return 1;
    }
    say("ready");
    for (std::string line; std::getline(std::cin, line);) say((*fs)->command(line));
    (*fs)->unmount();
    // Its threads wait for a mount that may still be in use, and is not served any more.
    ::_exit(0);
}
