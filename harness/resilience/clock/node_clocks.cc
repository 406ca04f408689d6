#include "harness/resilience/clock/node_clocks.h"

#include <build_paths.h>
#include <fcntl.h>
#include <fmt/format.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cerrno>

#include "harness/driver/shipped_files.h"

namespace walrus::harness {
namespace {

Result<FileDescriptor> open_clock_library() {
    const std::string path = find_shipped_program("walrus-clock", WALRUS_CLOCK_LIBRARY_PATH, "");
    auto library = open_file(path, O_RDONLY);
    if (library) return library;
    return Error{Errc::kUnsupported,
                 "clock faults need the library walrus-clock, which is built and installed with "
                 "walrus-harness: " +
                     library.error().message};
}

}  // namespace

Status NodeClocks::check_present() {
    const auto library = open_clock_library();
    return library ? Status() : library.error();
}

Result<std::unique_ptr<NodeClocks>> NodeClocks::attach(std::vector<NodePlace>& places) {
    auto library = open_clock_library();
    if (!library) return std::move(library).error();
    auto clocks = std::make_unique<NodeClocks>();
    clocks->library_ = std::move(*library);
    for (NodePlace& place : places) {
        FileDescriptor file(::memfd_create("walrus-clock", MFD_CLOEXEC));
        void* memory = ::ftruncate(file.get(), sizeof(ClockPage)) != 0
                           ? MAP_FAILED
                           : ::mmap(nullptr, sizeof(ClockPage), PROT_READ | PROT_WRITE, MAP_SHARED,
                                    file.get(), 0);
        if (memory == MAP_FAILED) return os_error("map", "a file in memory", errno);
        place.command_prefix.insert(place.command_prefix.end(),
                                    {"/usr/bin/env", "LD_PRELOAD=" + shared_path(clocks->library_),
                                     fmt::format("{}={}", kClockPageVariable, shared_path(file))});
        clocks->clocks_.push_back({std::move(file),
                                   {static_cast<ClockPage*>(memory),
                                    [](ClockPage* page) { ::munmap(page, sizeof *page); }}});
    }
    return clocks;
}

void NodeClocks::set_offset(std::uint32_t node, std::int64_t offset_ns) {
    clocks_[node].page->offset_ns = offset_ns;
}

bool NodeClocks::has_seen_offset(std::uint32_t node) const {
    const ClockPage& page = *clocks_[node].page;
    return page.seen_offset_ns == page.offset_ns;
}

}  // namespace walrus::harness
