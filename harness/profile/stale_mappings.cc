#include "harness/profile/stale_mappings.h"

#include <fcntl.h>
#include <linux/perf_event.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <bit>
#include <cerrno>
#include <cstdint>
#include <cstring>
#include <map>
#include <span>
#include <string_view>

#include "harness/driver/file_descriptor.h"

namespace walrus::harness {
namespace {

// The start of a file, as tools/perf/Documentation/perf.data-file-format.txt in Linux specifies it.
struct RecordingHeader {
    std::uint64_t magic;
    std::uint64_t header_bytes;
    std::uint64_t attribute_bytes;
    std::uint64_t attributes_offset;
    std::uint64_t all_attributes_bytes;
    std::uint64_t records_offset;
    std::uint64_t records_bytes;
};

// The start of the records for a mapping, a program's name and a fork.
struct TaskRecord {
    perf_event_header header;
    std::uint32_t pid;
    std::uint32_t parent;  // In a fork.  It equals `pid` if the fork makes a thread.
};

// Returns zeros for the bytes that lie outside `recording`.
template <class Value>
Value value_at(std::span<const char> recording, std::uint64_t offset) {
    Value value{};
    if (offset < recording.size()) {
        std::memcpy(&value, recording.data() + offset,
                    std::min<std::uint64_t>(sizeof value, recording.size() - offset));
    }
    return value;
}

// Returns how many bytes before the end of a task record its time starts, or 0 if it has no time.
std::uint64_t time_position(std::span<const char> recording, const RecordingHeader& file) {
    constexpr std::uint64_t kAfterTime =
        PERF_SAMPLE_ID | PERF_SAMPLE_STREAM_ID | PERF_SAMPLE_CPU | PERF_SAMPLE_IDENTIFIER;
    for (std::uint64_t at = 0; at < file.all_attributes_bytes && file.attribute_bytes > 0;
         at += file.attribute_bytes) {
        const auto event = value_at<perf_event_attr>(recording, file.attributes_offset + at);
        if (!event.comm || !event.sample_id_all || (event.sample_type & PERF_SAMPLE_TIME) == 0)
            continue;
        return sizeof(std::uint64_t) * (1 + std::popcount(event.sample_type & kAfterTime));
    }
    return 0;
}

void rewrite_records(std::span<char> recording) {
    if (!std::string_view(recording.data(), recording.size()).starts_with("PERFILE2")) return;
    const auto file = value_at<RecordingHeader>(recording, 0);
    const std::uint64_t time_from_end = time_position(recording, file);
    const std::uint64_t end = std::min(file.records_offset + file.records_bytes, recording.size());
    // The records of each process by time.  The file has them in the order of the CPUs' buffers.
    std::map<std::uint32_t, std::multimap<std::uint64_t, std::uint64_t>> offsets;
    for (std::uint64_t at = file.records_offset; time_from_end > 0 && at < end;) {
        const auto [header, pid, parent] = value_at<TaskRecord>(recording, at);
        if (header.size < sizeof header || at + header.size > end) break;
        if (header.type == PERF_RECORD_MMAP || header.type == PERF_RECORD_MMAP2 ||
            (header.type == PERF_RECORD_COMM && (header.misc & PERF_RECORD_MISC_COMM_EXEC) != 0) ||
            (header.type == PERF_RECORD_FORK && pid != parent)) {
            offsets[pid].emplace(
                value_at<std::uint64_t>(recording, at + header.size - time_from_end), at);
        }
        at += header.size;
    }
    for (const auto& [pid, by_time] : offsets) {
        bool exec_follows = false;
        for (auto entry = by_time.rbegin(); entry != by_time.rend(); ++entry) {
            auto header = value_at<perf_event_header>(recording, entry->second);
            if (header.type == PERF_RECORD_COMM) {
                exec_follows = true;
            } else if (exec_follows && header.type == PERF_RECORD_FORK) {
                header.misc |= PERF_RECORD_MISC_FORK_EXEC;  // perf then copies no mappings.
                exec_follows = false;  // Earlier records are of another process with the same id.
            } else if (exec_follows) {
                header.type = PERF_RECORD_UNTHROTTLE;  // perf script ignores such a record.
            }
            std::memcpy(recording.data() + entry->second, &header, sizeof header);
        }
    }
}

}  // namespace

Status hide_stale_mappings(const std::string& path) {
    const auto file = open_file(path, O_RDWR);
    if (!file) return file.error();
    const auto size = static_cast<std::size_t>(::lseek(file->get(), 0, SEEK_END));
    void* const memory = ::mmap(nullptr, size, PROT_READ | PROT_WRITE, MAP_SHARED, file->get(), 0);
    if (memory == MAP_FAILED) return os_error("map", path, errno);
    rewrite_records({static_cast<char*>(memory), size});
    ::munmap(memory, size);
    return {};
}

}  // namespace walrus::harness
