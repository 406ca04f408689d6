#include "compare/rocksdb/rocksdb_driver.h"

#include <fmt/format.h>
#include <rocksdb/db.h>
#include <rocksdb/version.h>
#include <rocksdb/write_batch.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <utility>

#include "compare/rocksdb/log_recycling.h"
#include "compare/rocksdb/log_sizing.h"
#include "compare/rocksdb/rocksdb_options.h"
#include "compare/rocksdb/rocksdb_reader.h"

namespace walrus::compare {
namespace {

using harness::Durability;
using harness::Settings;

rocksdb::Slice as_slice(Bytes bytes) {
    return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

class RocksProducer final : public harness::BlockingProducer {
public:
    RocksProducer(rocksdb::DB& db, Profile profile, bool sync, std::uint32_t writer,
                  std::uint64_t first_count)
        : db_(db),
          profile_(profile),
          writer_(writer),
          sync_(sync),
          flushes_manually_(db.GetDBOptions().manual_wal_flush),
          count_(first_count) {
        options_.sync = sync && !flushes_manually_;
    }

    Status append(std::uint32_t topic, std::span<const Bytes> records) override {
        batch_.Clear();
        for (const Bytes record : records) {
            const rocksdb::Status added = profile_ == Profile::kWalOnly
                                              ? batch_.PutLogData(as_slice(record))
                                              : batch_.Put(next_key(topic), as_slice(record));
            if (!added.ok()) return to_error("add to a batch", added);
        }
        rocksdb::Status status = db_.Write(options_, &batch_);
        if (status.ok() && flushes_manually_) status = db_.FlushWAL(sync_);
        if (!status.ok()) return to_error("write", status);
        return {};
    }

private:
    rocksdb::Slice next_key(std::uint32_t topic) {
        store_key_prefix(key_.data(), topic);
        store_key_prefix(key_.data() + 4, writer_);
        store_key_prefix(key_.data() + 8, static_cast<std::uint32_t>(count_ >> 32));
        store_key_prefix(key_.data() + 12, static_cast<std::uint32_t>(count_));
        ++count_;
        return {key_.data(), key_.size()};
    }

    rocksdb::DB& db_;
    const Profile profile_;
    const std::uint32_t writer_;
    const bool sync_;
    const bool flushes_manually_;
    rocksdb::WriteOptions options_;
    rocksdb::WriteBatch batch_;
    std::array<char, kKeyBytes> key_{};
    std::uint64_t count_;
};

// Older versions of RocksDB return a raw pointer, and newer ones only a std::unique_ptr.
template <class Database>
rocksdb::Status open_database(const rocksdb::Options& options, const std::string& directory,
                              std::unique_ptr<Database>& db) {
    if constexpr (requires { Database::Open(options, directory, &db); }) {
        return Database::Open(options, directory, &db);
    } else {
        Database* raw = nullptr;
        rocksdb::Status status = Database::Open(options, directory, &raw);
        db.reset(raw);
        return status;
    }
}

class RocksSystem final : public harness::System {
public:
    RocksSystem(std::unique_ptr<rocksdb::DB> db, ProfileSettings settings, std::string reuse,
                const harness::OpenRequest& request)
        : db_(std::move(db)),
          settings_(settings),
          reuse_(std::move(reuse)),
          sync_(request.durability == Durability::kDisk),
          writers_(std::max(1u, request.writers)),
          initial_log_bytes_(log_file_bytes(request.directory)) {}

    Settings effective_config() override {
        const std::uint64_t log_bytes =
            std::max(log_file_bytes(db_->GetName()), initial_log_bytes_);
        Settings live = live_options(*db_, settings_, reuse_, log_bytes - initial_log_bytes_);
        live["write_options.sync"] =
            sync_ && !db_->GetDBOptions().manual_wal_flush ? "true" : "false";
        if (settings_.profile == Profile::kWalOnly) live["rollover_bytes"] = "never";
        return live;
    }

    Settings counters() override {
        std::uint64_t table_bytes = 0;
        db_->GetIntProperty(rocksdb::DB::Properties::kTotalSstFilesSize, &table_bytes);
        return {{"sst_bytes", fmt::format("{}", table_bytes)},
                {"recycled_log_bytes", fmt::format("{}", reuse_.empty() ? 0 : initial_log_bytes_)}};
    }

    Status create_topics(std::uint32_t) override { return {}; }  // A prefix of the key.

    Result<std::unique_ptr<harness::Producer>> producer(std::uint32_t writer) override {
        const auto first_count = next_key_count(*db_);
        if (!first_count) return first_count.error();
        return std::unique_ptr<harness::Producer>(
            std::make_unique<RocksProducer>(*db_, settings_.profile, sync_, writer, *first_count));
    }

    Result<std::unique_ptr<harness::Reader>> reader(std::uint32_t topic) override {
        if (settings_.profile == Profile::kWalOnly) return make_log_reader(*db_);
        return make_key_reader(*db_, topic, writers_);
    }

    Status stop() override {
        const rocksdb::Status status = db_->Close();
        if (!status.ok()) return to_error("close", status);
        return {};
    }

private:
    std::unique_ptr<rocksdb::DB> db_;
    const ProfileSettings settings_;
    const std::string reuse_;  // What its LOG says about the file that it writes to.
    const bool sync_;
    const std::uint32_t writers_;
    const std::uint64_t initial_log_bytes_;
};

class RocksDriver final : public harness::PreallocatingDriver {
public:
    harness::Description describe() const override {
        return {.name = "rocksdb",
                .version = rocksdb::GetRocksVersionAsString(),
                .summary = "RocksDB's log: profile = default | tuned | wal-only",
                .level = harness::Level::kEngine};
    }

    Result<harness::Capabilities> capabilities(const Settings& settings) const override {
        const auto parsed = parse_profile(settings);
        if (!parsed) return parsed.error();
        return harness::Capabilities{
            .async_append = false,
            .read_back = true,
            // The log iterator ends at the last sequence number, which log records do not advance.
            .live_read = parsed->profile != Profile::kWalOnly,
            .max_topics = parsed->profile == Profile::kWalOnly ? 1u : 1'000'000u,
            .durabilities = {Durability::kProcess, Durability::kDisk}};
    }

    Result<Settings> settings_for(const harness::OpenRequest& request,
                                  const harness::PlannedLoad& load) const override {
        Settings settings = request.settings;
        const auto parsed = parse_profile(settings);
        if (!parsed) return parsed.error();
        if (parsed->recycled_log_bytes == 0 || settings.contains("recycled_log")) return settings;
        const auto bytes = estimate_log_bytes(*this, request, load);
        if (!bytes) return bytes.error();
        settings["recycled_log"] = std::to_string(std::max(*bytes, parsed->recycled_log_bytes));
        return settings;
    }

    Result<std::unique_ptr<harness::System>> open(
        const harness::OpenRequest& request) const override {
        const auto settings = parse_profile(request.settings);
        if (!settings) return settings.error();
        const bool is_new = !std::filesystem::exists(request.directory + "/CURRENT");
        if (!is_new && settings->profile == Profile::kWalOnly &&
            request.durability == Durability::kDisk)
            WALRUS_RETURN_IF_ERROR(sync_logs_before_recovery(request.directory));
        std::unique_ptr<rocksdb::DB> db;
        const rocksdb::Status status =
            open_database(make_options(*settings, is_new), request.directory, db);
        if (!status.ok()) return to_error("open " + request.directory, status);
        std::string reuse;
        if (is_new && settings->recycled_log_bytes > 0) {
            auto words = recycle_log(*db, request.directory, *settings);
            if (!words) return std::move(words).error();
            reuse = std::move(*words);
        }
        return std::unique_ptr<harness::System>(
            std::make_unique<RocksSystem>(std::move(db), *settings, std::move(reuse), request));
    }
};

}  // namespace

std::unique_ptr<harness::Driver> make_rocksdb_driver() {
    return std::make_unique<RocksDriver>();
}

}  // namespace walrus::compare
