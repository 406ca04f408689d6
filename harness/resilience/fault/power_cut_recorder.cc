#include "harness/resilience/fault/power_cut_recorder.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>

#include <algorithm>
#include <filesystem>
#include <map>
#include <utility>
#include <vector>

#include "harness/driver/settings.h"
#include "harness/driver/supervised_process.h"
#include "harness/resilience/fault/record_search.h"
#include "harness/resilience/faultfs/undo_log.h"

namespace walrus::harness {
namespace {

constexpr std::uint64_t kArchiveTimeoutMs = 600'000;

// Pairs of a writer and a sequence number, sorted and without duplicates.
using RecordIds = std::vector<std::pair<std::uint32_t, std::uint64_t>>;

struct FileRecords {
    RecordIds ids;
    std::uint64_t newest_ns = 0;
};

FileRecords records_in_file(const std::string& path, std::uint64_t run_id) {
    FileRecords found;
    search_records(path, run_id, [&](const RecordIdentity& record) {
        found.ids.emplace_back(record.writer, record.sequence);
        found.newest_ns = std::max(found.newest_ns, record.sent_ns);
    });
    std::ranges::sort(found.ids);
    found.ids.erase(std::unique(found.ids.begin(), found.ids.end()), found.ids.end());
    return found;
}

std::vector<SequenceRange> missing_records(const RecordIds& before, const RecordIds& after) {
    std::vector<SequenceRange> ranges;
    for (const auto& id : before) {
        if (std::ranges::binary_search(after, id)) continue;
        const bool continues = !ranges.empty() && ranges.back().writer == id.first &&
                               ranges.back().sequence + ranges.back().count == id.second;
        if (!continues) ranges.push_back({id.first, id.second, 0});
        ++ranges.back().count;
    }
    return ranges;
}

// Returns the regular files below `directory` with their allocated bytes.
std::map<std::string, std::uint64_t> allocated_files(const std::string& directory) {
    constexpr std::uint64_t kStatBlockBytes = 512;
    std::map<std::string, std::uint64_t> files;
    std::error_code error;
    for (std::filesystem::recursive_directory_iterator entry(directory, error), end; entry != end;
         entry.increment(error)) {
        if (entry->path().filename() == kTrashDirectory) entry.disable_recursion_pending();
        struct stat attributes {};
        if (::lstat(entry->path().c_str(), &attributes) != 0 || !S_ISREG(attributes.st_mode))
            continue;
        files[entry->path().lexically_relative(directory)] =
            static_cast<std::uint64_t>(attributes.st_blocks) * kStatBlockBytes;
    }
    return files;
}

Status archive_directory(const std::string& directory, const std::filesystem::path& archive) {
    WALRUS_RETURN_IF_ERROR(make_directories(archive.parent_path()));
    // The archive can hold keys that only their owner may read.  tar keeps an existing file's mode.
    WALRUS_RETURN_IF_ERROR(open_file(archive, O_WRONLY | O_CREAT, 0600));
    // A secured walrusd keeps an admin token in host-token-ID, which it replaces at each start.
    // Without --force-local, tar takes the text before a colon for the name of a host.
    WALRUS_RETURN_IF_ERROR(
        run_to_end({.arguments = {"tar", "--create", "--sparse", "--force-local", "--file", archive,
                                  fmt::format("--exclude={}", kTrashDirectory),
                                  "--exclude=host-token-*", "--directory", directory, "."}},
                   kArchiveTimeoutMs));
    return {};
}

}  // namespace

Result<PowerCutRecord> PowerCutRecorder::cut_power(FaultDisk& disk, const PowerLoss& loss,
                                                   const PowerCutRecord& origin) {
    disk.write_back_mappings(loss.directory);
    const std::filesystem::path backing = disk.backing_path(loss.directory);
    std::map<std::string, RecordIds> before;
    std::uint64_t bytes = 0;
    std::uint64_t newest_ns = 0;
    std::string newest_file;
    for (const auto& [path, allocated] : allocated_files(backing)) {
        bytes += allocated;
        FileRecords found = records_in_file(backing / path, options_.run_id);
        if (found.newest_ns > newest_ns) newest_file = path;
        newest_ns = std::max(newest_ns, found.newest_ns);
        if (!found.ids.empty()) before[path] = std::move(found.ids);
    }
    const std::string states = fmt::format("{}/{}/fault-{}-{}", kDiskStatesDirectory,
                                           options_.system, origin.fault, origin.node);
    const std::filesystem::path archives = std::filesystem::path(options_.bundle) / states;
    Status archived =
        archived_bytes_ + 2 * bytes <= options_.state_limit_bytes && options_.state_limit_bytes > 0
            ? archive_directory(backing, archives / "before.tar")
            : Error{Errc::kResourceExhausted,
                    fmt::format("they need {}, and earlier power cuts used {} of the scenario's "
                                "disk_state_limit of {}",
                                format_bytes(2 * bytes), format_bytes(archived_bytes_),
                                format_bytes(options_.state_limit_bytes))};

    auto cut = disk.cut_power({.directory = loss.directory,
                               .torn_bytes = loss.torn_bytes,
                               .seed = loss.seed,
                               .watched_file = newest_file});
    if (!cut) return cut;
    std::tie(cut->fault, cut->node, cut->at_ns) = std::tie(origin.fault, origin.node, origin.at_ns);
    for (const auto& [path, ids] : before) {
        auto missing = missing_records(ids, records_in_file(backing / path, options_.run_id).ids);
        if (!missing.empty()) cut->discarded_records.push_back({path, std::move(missing)});
    }
    if (archived) archived = archive_directory(backing, archives / "after.tar");
    if (archived) {
        archived_bytes_ += 2 * bytes;
        cut->disk_states = states;
    } else {
        std::error_code ignored;
        std::filesystem::remove_all(archives, ignored);
        cut->why_no_disk_states = archived.error().message;
    }
    options_.on_cut(*cut);
    return cut;
}

}  // namespace walrus::harness
