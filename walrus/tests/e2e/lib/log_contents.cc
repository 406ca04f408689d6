// walrus_log_contents DIRECTORY: what the engine's logs in a directory hold, line by line.
//
//   record LOG/TOPIC OFFSET COUNT HEX
//   value LOG/TOPIC NAME NUMBER        start, end, clean, cursor:CONSUMER
//
// Opens each log as a program would that used it before.  Exit codes: 0, 1 failure, 2 usage.
#include <fmt/format.h>

#include <filesystem>
#include <string>

#include "walrus/wal/wal.h"

namespace {

using namespace walrus;

constexpr std::uint64_t kReadBytes = 64 << 10;

void print_value(const std::string& topic, const std::string& name, std::uint64_t value) {
    fmt::print("value {} {} {}\n", topic, name, value);
}

Status print_topic(wal::Wal& log, const std::string& key, const wal::TopicInfo& info) {
    const std::string name = key + "/" + info.name;
    print_value(name, "start", info.log_start_offset.value);
    print_value(name, "end", info.log_end_offset.value);
    print_value(name, "clean", info.clean ? 1 : 0);
    for (Offset next = info.log_start_offset; next < info.high_watermark;) {
        const auto batch = log.read_at(info.name, next, kReadBytes);
        if (!batch) return batch.error();
        for (const wal::Record& record : *batch) {
            fmt::print("record {} {} {} ", name, record.offset.value, record.count);
            for (const std::byte byte : record.data) fmt::print("{:02x}", static_cast<int>(byte));
            fmt::print("\n");
        }
        next = batch->end_offset();
    }
    const auto cursors = log.cursors(info.name);
    if (!cursors) return cursors.error();
    for (const auto& [consumer, offset] : *cursors)
        print_value(name, "cursor:" + consumer, offset.value);
    return {};
}

Status print_log(const std::string& directory, const std::string& key) {
    wal::Options options;
    options.data_dir = directory;
    options.key = key;
    options.file_size = options.ring_size = 256 << 10;
    options.limits.max_batch_bytes = options.limits.max_record_bytes = 64 << 10;
    const auto log = wal::Wal::open(options);
    if (!log) return log.error();
    for (const wal::TopicInfo& info : (*log)->topics())
        WALRUS_RETURN_IF_ERROR(print_topic(**log, key, info));
    return (*log)->close();
}

}  // namespace

int main(int count, char** words) {
    if (count != 2) {
        fmt::print(stderr, "usage: walrus_log_contents DIRECTORY\n");
        return 2;
    }
    for (const auto& entry : std::filesystem::directory_iterator(words[1])) {
        const Status printed = print_log(words[1], entry.path().filename().string());
        if (printed) continue;
        fmt::print(stderr, "{}: {}\n", entry.path().string(), printed.error().to_string());
        return 1;
    }
    return 0;
}
