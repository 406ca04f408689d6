#include "harness/resilience/history/power_cut.h"

#include <fmt/format.h>

#include <nlohmann/json.hpp>

#include "harness/driver/settings.h"

namespace walrus::harness {

// nlohmann::json finds these functions by the namespace of their argument.
static void to_json(nlohmann::json& out, const SyncState& sync) {
    out = {{"ago_ns", nullptr}, {"was_interrupted", sync.was_interrupted}};
    if (sync.ago_ns) out["ago_ns"] = *sync.ago_ns;
}

static void from_json(const nlohmann::json& in, SyncState& sync) {
    if (!in.at("ago_ns").is_null()) sync.ago_ns = in.at("ago_ns").get<std::uint64_t>();
    sync.was_interrupted = in.at("was_interrupted");
}

NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(ByteRange, begin, end)
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(UnsyncedFile, path, size_before, size_after, discarded,
                                   had_failed_sync, was_removed, sync)
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(RevertedChange, operation, path, new_path, ago_ns,
                                                directory, directory_sync, is_kept_by_ext4)
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(SequenceRange, writer, sequence, count)
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(DiscardedRecords, path, records)
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(PowerCutRecord, fault, node, at_ns, torn_bytes, surviving_bytes,
                                   files, changes, discarded_records, newest_file, newest_file_sync,
                                   disk_states, why_no_disk_states)

std::uint64_t UnsyncedFile::discarded_bytes() const {
    std::uint64_t bytes = 0;
    for (const ByteRange& range : discarded) bytes += range.end - range.begin;
    return bytes;
}

std::string PowerCutRecord::summary() const {
    std::uint64_t bytes = 0;
    for (const UnsyncedFile& file : files) bytes += file.discarded_bytes();
    const std::string survivors = fmt::format(" ({} more survived, in sectors of {})",
                                              format_bytes(surviving_bytes), torn_bytes);
    return fmt::format(
        "{} files lost {} that were not synced{}, {} directory changes were reverted", files.size(),
        format_bytes(bytes), torn_bytes == 0 ? "" : survivors, changes.size());
}

std::string encode_power_cut(const PowerCutRecord& cut) {
    nlohmann::json line = cut;
    line["op"] = "power-cut";
    // A file name need not be UTF-8.
    return line.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

std::optional<PowerCutRecord> decode_power_cut(std::string_view line) {
    try {
        return nlohmann::json::parse(line).get<PowerCutRecord>();
    } catch (const nlohmann::json::exception&) {
        return std::nullopt;
    }
}

}  // namespace walrus::harness
