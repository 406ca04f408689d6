// Reads a corrupt backup the way `walrus-cli restore` does.  Every input must give an error or
// consistent data.
//
// The input is a sequence of edits to the manifest and the records file of a valid backup.  Its
// first byte selects which checksums are recomputed afterwards, so that edits also reach the code
// that runs after the checksums were verified.
#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>

#include "walrus/base/big_endian.h"
#include "walrus/base/crc32c.h"
#include "walrus/client/backup/test_backup.h"
#include "walrus/records/batch_copy.h"
#include "walrus/testing/sim_env.h"

namespace walrus::client::backup {
namespace {

constexpr const char* kDirectory = "/backups";
constexpr const char* kManifestPath = "/backups/manifest-000001";
constexpr const char* kRecordsPath = "/backups/records-000001-0001";
constexpr std::size_t kBatchCrcAt = 17;
constexpr std::size_t kBatchCheckedFrom = 21;

void expect(bool condition) {
    if (!condition) std::abort();
}

struct Files {
    std::string manifest;  // The JSON, without the first line.
    std::string records;
    Piece piece;
};

// Builds a backup with plain and compressed batches, a gap, a group, a cursor and access data.
Files valid_backup() {
    std::string batches = test_batch(0, 2) + records::gap_batch(2, 3);
    std::int64_t end = 5;
    for (const auto codec : {records::Compression::kGzip, records::Compression::kSnappy,
                             records::Compression::kLz4, records::Compression::kZstd}) {
        batches += records::compressed(test_batch(end, 3), codec);
        end += 3;
    }
    testing::SimEnv env;
    expect(env.create_dirs(kDirectory).has_value());
    RecordsWriter writer(env, kDirectory, 1);
    Partition partition{.start_offset = 1, .end_offset = end, .open_offsets = 3};
    expect(writer.append(partition.pieces, as_bytes(batches), 0, end).has_value());
    expect(writer.finish().has_value());
    const std::string manifest = encode(
        {.number = 1,
         .topics = {{.name = "a", .configs = {{"retention.ms", "-1"}}, .partitions = {partition}},
                    {.name = "b", .partitions = {{}}}},
         .groups = {{.name = "g", .offsets = {{.topic = "a", .offset = 1, .metadata = "\xff"}}}},
         .cursors = {{.topic = "a", .offset = 6}},
         .has_cursors = true,
         .access = std::string("\1") + std::string(12, '\0')});
    return {.manifest = manifest.substr(manifest.find('\n') + 1),
            .records = std::string(as_text(env.read_file(kRecordsPath).value())),
            .piece = partition.pieces.front()};
}

// Applies edits of the form {file, position (2 bytes), bytes to remove, bytes to insert, bytes}.
void apply_edits(std::string_view input, Files& files) {
    constexpr std::size_t kEditBytes = 5;
    while (input.size() >= kEditBytes) {
        const auto byte = [&](std::size_t i) -> std::size_t {
            return static_cast<unsigned char>(input[i]);
        };
        std::string& file = byte(0) % 2 == 0 ? files.manifest : files.records;
        const std::string_view inserted = input.substr(kEditBytes, byte(4) % 32);
        const std::size_t removed = byte(3) >= 128 ? inserted.size() : byte(3) % 32;
        file.replace((byte(1) << 8 | byte(2)) % (file.size() + 1), removed, inserted);
        input.remove_prefix(kEditBytes + inserted.size());
    }
}

// Recomputes the checksum of each batch, and the size and checksum of the piece in the manifest.
void recompute_record_checksums(Files& files) {
    const MutableBytes file(reinterpret_cast<std::byte*>(files.records.data()),
                            files.records.size());
    const MutableBytes piece = file.subspan(std::min(files.piece.position, file.size()));
    for (MutableBytes rest = piece;;) {
        const std::uint64_t size = records::batch_size_bytes(rest);
        if (size < kBatchCheckedFrom || size > rest.size()) break;
        store_be(rest.data() + kBatchCrcAt, crc32c(rest.first(size).subspan(kBatchCheckedFrom)));
        rest = rest.subspan(size);
    }
    const auto replace = [&](const char* field, std::uint64_t from, std::uint64_t to) {
        const std::string old = fmt::format("\"{}\":{}", field, from);
        if (const std::size_t at = files.manifest.find(old); at != std::string::npos)
            files.manifest.replace(at, old.size(), fmt::format("\"{}\":{}", field, to));
    };
    replace("size_bytes", files.piece.size_bytes, piece.size());
    replace("crc32c", files.piece.crc, crc32c(piece));
}

void read_partition(const Store& store, const Partition& partition) {
    expect(partition.start_offset >= 0 && partition.start_offset <= partition.end_offset);
    for (const Piece& piece : partition.pieces) {
        std::int64_t next = piece.base_offset;
        const Status intact = store.check(piece, [&](const records::RecordBatchView& batch) {
            expect(batch.base_offset() == next && batch.last_offset() >= next);
            next = batch.last_offset() + 1;
            const auto copy = records::with_own_times(batch);
            expect(!copy || records::RecordBatchView::parse(as_bytes(*copy)).has_value());
        });
        expect(!intact || next == piece.end_offset);
    }
    // Counting from inside a batch decompresses that batch.  The steps reach every codec.
    for (const std::int64_t from : {1, 6, 9, 12, 15}) {
        const auto count = store.count_records(partition, from, partition.end_offset);
        expect(!count || *count >= 0);
    }
}

void read_backup(const std::string& manifest_file, const std::string& records_file) {
    testing::SimEnv env;
    env.write_file(kManifestPath, as_bytes(manifest_file));
    env.write_file(kRecordsPath, as_bytes(records_file));
    const auto store = Store::open(env, kDirectory);
    expect(store.has_value());
    const auto manifest = store->read(1);
    if (!manifest) return;
    const auto again = decode(encode(*manifest));
    expect(again && *again == *manifest);
    expect(!has_acls(*manifest) || !manifest->access.empty());
    for (const Topic& topic : manifest->topics) {
        expect(find_topic(manifest->topics, topic.name) == &topic);
        for (const Partition& partition : topic.partitions) read_partition(*store, partition);
    }
}

void fuzz(std::string_view input) {
    static const Files valid = valid_backup();
    if (input.empty()) return;
    const auto mode = static_cast<unsigned char>(input[0]) % 4;
    input.remove_prefix(1);
    if (mode == 0) return read_backup(std::string(input), valid.records);
    Files files = valid;
    apply_edits(input, files);
    if (mode != 1) recompute_record_checksums(files);
    read_backup(fmt::format("walrus-backup 1 {:08x} {}\n{}", crc32c(as_bytes(files.manifest)),
                            files.manifest.size(), files.manifest),
                files.records);
}

}  // namespace
}  // namespace walrus::client::backup

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    walrus::client::backup::fuzz({reinterpret_cast<const char*>(data), size});
    return 0;
}
