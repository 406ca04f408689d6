#include "walrus/wal/recovery/shard_check.h"

#include <algorithm>
#include <map>

namespace walrus::wal {
namespace {

class ShardCheck final : public WalkVisitor {
public:
    ShardCheck(env::Env& env, OfflineShard& shard, VerifyReport& report)
        : env_(env), shard_(shard), report_(report), first_log_file_(shard.files->first()) {}

    bool frame(const Frame& frame, const LogReader&, const TopicTable&) override {
        ++report_.frames;
        report_.bytes += frame.size;
        if (frame.header.type == FrameType::kBatch) report_.records += frame.header.record_count;
        if (frame.header.type == FrameType::kControl) note_control(frame.header);
        return true;
    }

    void damage(const Damage& damage, bool head, const TopicTable& table) override {
        report_.damage.push_back(damage);
        const std::uint64_t number = shard_.files->number_of(damage.lsn);
        if (shard_.files->is_sorted(number)) {
            left_.insert(number);  // Its index cannot be judged,
            return;                // and nothing behind it depends on it.
        }
        if (!damage.acknowledged) return;
        if (!cut_) begin_cut(damage, head, table);
        end(table);
    }

    void left(const FileIndex& index) override {
        left_.insert(index.number());
        if (Status checked = check_index(index); !checked) trouble_ = std::move(checked);
    }

    void end(const TopicTable& table) override {
        if (table.complete()) topics_ = table.size();
        if (!cut_) return;
        for (const auto& [id, topic] : table.all()) {
            Offset& known = lost_[topic->name];
            known = std::max(known, topic->log_end);
        }
    }

    // After the walk.
    Status finish() {
        WALRUS_RETURN_IF_ERROR(trouble_);
        WALRUS_RETURN_IF_ERROR(look_for_stray_indexes());
        const TopicCatalog& catalog = *shard_.catalog;
        report_.topics += catalog.empty() ? topics_ : catalog.size() + created_ - deleted_;
        if (!shard_.catalog_status)
            report_catalog(shard_.catalog_status.error().message);
        else if (catalog.empty() && needs_catalog_ && !has_last_table_)
            report_catalog("the topic catalog is missing or corrupt");
        if (!cut_) return {};
        for (const auto& [topic, lost_end] : lost_) {
            const auto kept = kept_.find(topic);
            const Offset end = kept == kept_.end() ? Offset{} : kept->second;
            if (lost_end > end) cut_->topics.push_back({topic, end, lost_end});
        }
        report_.cuts.push_back(*cut_);
        return {};
    }

private:
    // Counts the changes that the catalog lacks, and notes whether recovery can do without it.
    void note_control(const FrameHeader& header) {
        const std::uint64_t number = shard_.files->number_of(header.lsn);
        if (shard_.files->is_sorted(number)) return;
        if (header.control == ControlKind::kSnapshot && number >= first_log_file_) {
            const bool in_catalog = (header.flags & kSnapshotInCatalog) != 0;
            (in_catalog ? needs_catalog_ : has_last_table_) = true;
        }
        if (number < shard_.catalog->next_file()) return;
        created_ += header.control == ControlKind::kCreateTopic ? 1 : 0;
        deleted_ += header.control == ControlKind::kDeleteTopic ? 1 : 0;
    }

    void report_catalog(const std::string& what) {
        report_.damage.push_back({shard_.number, shard_.catalog->path(), 0, Lsn{}, true, what});
    }

    void begin_cut(const Damage& damage, bool head, const TopicTable& table) {
        const std::uint64_t number = shard_.files->number_of(damage.lsn);
        cut_.emplace();
        cut_->shard = shard_.number;
        cut_->file = damage.file;
        // A file without its table is of no use to anybody.
        cut_->position = head ? 0 : damage.position;
        cut_->lsn = head ? shard_.files->base(number) : damage.lsn;
        for (const Volume& volume : *shard_.files->volumes())
            if (volume.first > number || (volume.number == number && head)) ++cut_->files_removed;
        if (table.complete())
            for (const auto& [id, topic] : table.all()) kept_[topic->name] = topic->log_end;
    }

    void report_index(std::uint64_t number, const std::string& what) {
        report_.damage.push_back({shard_.number, shard_.index_path_of(number), 0,
                                  shard_.files->base(number), false, what});
    }

    // The stored index against the one the log gives.
    Status check_index(const FileIndex& rebuilt) {
        const std::string path = shard_.index_path_of(rebuilt.number());
        env::OpenFlags flags;
        flags.read_only = true;
        const Result<std::unique_ptr<env::File>> file = env_.open(path, flags);
        if (!file && file.error().code == Errc::kNotFound) return {};
        if (!file) return file.error();
        const Result<std::uint64_t> size = (*file)->size();
        if (!size) return size.error();
        std::vector<std::byte> bytes(*size);
        const Result<std::size_t> got = (*file)->read_at(bytes, 0);
        if (!got) return got.error();
        const auto stored =
            FileIndex::decode(Bytes{bytes}.first(*got), rebuilt.number(), rebuilt.epoch());
        if (!stored) {
            report_index(rebuilt.number(), stored.error().message + "; it will be rebuilt");
        } else if (!(*stored)->agrees_with(rebuilt)) {
            report_index(rebuilt.number(), "index differs from the log; remove it to rebuild it");
        }
        return {};
    }

    // Indexes of files that were not left, or are not there.
    Status look_for_stray_indexes() {
        const Result<std::vector<std::string>> names = env_.list(shard_.directory);
        if (!names) return names.error();
        for (const std::string& name : *names) {
            const auto number = parse_numbered_name(name, ".idx");
            if (!number || left_.contains(*number)) continue;
            // Next to damage it cannot be judged.
            const bool judged = !cut_ || *number < shard_.files->number_of(cut_->lsn) ||
                                shard_.files->is_sorted(*number);
            if (judged) report_index(*number, "the index belongs to a WAL file that is not closed");
        }
        return {};
    }

    env::Env& env_;
    OfflineShard& shard_;
    VerifyReport& report_;
    const std::uint64_t first_log_file_;  // Recovery reads no earlier file.
    Status trouble_;
    std::set<std::uint64_t> left_;
    std::uint64_t topics_ = 0;
    std::uint64_t created_ = 0;
    std::uint64_t deleted_ = 0;
    bool needs_catalog_ = false;
    bool has_last_table_ = false;
    std::optional<Cut> cut_;
    std::map<std::string, Offset> kept_;  // Ends at the cut,
    std::map<std::string, Offset> lost_;  // and behind it.
};

}  // namespace

std::vector<std::uint64_t> missing_after_rewritten(const Volumes& volumes) {
    std::vector<std::uint64_t> missing;
    for (std::size_t i = 0; i < volumes.size(); ++i) {
        const std::uint64_t next = volumes[i].last + 1;
        if (volumes[i].is_sorted() && (i + 1 == volumes.size() || volumes[i + 1].first != next))
            missing.push_back(next);
    }
    return missing;
}

Status check_shard(env::Env& env, OfflineShard& shard, VerifyReport& report) {
    report.files += shard.files->volumes()->size();
    for (const std::uint64_t number : missing_after_rewritten(*shard.files->volumes()))
        report.damage.push_back({shard.number, shard.path_of(number), 0, shard.files->base(number),
                                 true, "the file, or its rewritten form, is missing"});
    if (shard.files->empty()) return {};
    ShardCheck check(env, shard, report);
    WALRUS_RETURN_IF_ERROR(walk_volumes(shard, 0, check));
    return check.finish();
}

}  // namespace walrus::wal
