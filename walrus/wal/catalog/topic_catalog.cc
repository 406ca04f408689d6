#include "walrus/wal/catalog/topic_catalog.h"

#include <algorithm>
#include <unordered_set>
#include <utility>

#include "walrus/base/assert.h"
#include "walrus/base/tight_growth.h"
#include "walrus/base/varint.h"
#include "walrus/wal/format.h"

namespace walrus::wal {
namespace {

enum class CatalogKind : std::uint8_t { kTopics = 1, kDeleted = 2, kAppended = 3, kCommit = 4 };

// An entry is applied under the mutex, for which the event loop of a broker may wait.
constexpr std::size_t kCatalogEntryBytes = 16 << 10;
// The journal is rewritten when it has twice its size after the last rewrite, plus this.
constexpr std::uint64_t kCatalogSlackBytes = 4 << 10;
constexpr std::uint32_t kNameBuckets = 1 << 14;

std::uint32_t catalog_hash(std::string_view name) {
    return static_cast<std::uint32_t>(std::hash<std::string_view>{}(name));
}

std::uint16_t bucket_of(std::uint32_t hash) {
    return static_cast<std::uint16_t>(hash % kNameBuckets);
}

bool take_number(Bytes& left, std::unsigned_integral auto& number) {
    const auto taken = take_uvarint<std::remove_reference_t<decltype(number)>>(left);
    number = taken.value_or(0);
    return taken.has_value();
}

bool take_numbers(Bytes& left, auto&... numbers) {
    return (take_number(left, numbers) && ...);
}

// Packs items into journal entries of one kind each.
class CatalogEncoder {
public:
    void add(CatalogKind kind, std::initializer_list<std::uint64_t> numbers,
             std::string_view text = {}) {
        const char tag = static_cast<char>(kind);
        if (!body_.empty() && (body_.front() != tag || body_.size() >= kCatalogEntryBytes)) close();
        if (body_.empty()) body_.push_back(tag);
        for (const std::uint64_t number : numbers) put_uvarint(body_, number);
        body_.append(text);
    }
    void add_topic(std::uint32_t id, const auto& topic, std::string_view text) {
        add(CatalogKind::kTopics,
            {id, topic.log_end.value, topic.end_bytes, topic.first_file, topic.last_file,
             text.size()},
            text);
    }
    std::size_t size() const { return entries_.size(); }
    std::string take() {
        close();
        return std::exchange(entries_, {});
    }

private:
    void close() {
        if (!body_.empty()) JournalFile::add_entry(entries_, body_);
        body_.clear();
    }

    std::string body_;
    std::string entries_;
};

// Deletions come first, because a new topic may have the name of a deleted one.
std::string encode_group(std::uint64_t first_file, const FileIndex& index,
                         const TopicChanges& changes) {
    const std::unordered_set<std::uint32_t> deleted(changes.deleted.begin(), changes.deleted.end());
    CatalogEncoder encoder;
    for (const std::uint32_t id : changes.deleted) encoder.add(CatalogKind::kDeleted, {id});
    for (const CatalogTopic& topic : changes.created) {
        if (deleted.contains(topic.id)) continue;
        encoder.add_topic(topic.id, topic, static_cast<char>(topic.name.size()) + topic.name);
    }
    for (const IndexTopic& topic : index.topics()) {
        if (deleted.contains(topic.topic_id)) continue;
        encoder.add(CatalogKind::kAppended,
                    {topic.topic_id, index.number(), topic.end_offset.value, topic.end_bytes});
    }
    encoder.add(CatalogKind::kCommit, {first_file, index.number() + 1});
    return encoder.take();
}

}  // namespace

std::string_view TopicCatalog::Entry::name() const {
    return std::string_view(text).substr(1, static_cast<unsigned char>(text.front()));
}

std::string_view TopicCatalog::Entry::waypoints() const {
    return std::string_view(text).substr(1 + name().size());
}

TopicCatalog::TopicCatalog(env::Env& env, std::string directory)
    : journal_(env, std::move(directory), kCatalogFileName) {}

Status TopicCatalog::load(bool read_only) {
    std::uint64_t last_group = 0;  // The last complete group is [last_group, committed).
    std::uint64_t committed = 0;
    const auto found = journal_.read([&](Bytes body, std::uint64_t end) {
        if (body.front() != static_cast<std::byte>(CatalogKind::kCommit)) return Status{};
        if (committed == 0) rewritten_bytes_ = end;
        last_group = std::exchange(committed, end);
        return Status{};
    });
    if (!found) return found.error().code == Errc::kNotFound ? Status{} : found.error();
    std::uint64_t applied = 0;
    const auto loaded = journal_.read([&](Bytes body, std::uint64_t end) -> Status {
        if (end > committed) return {};
        applied = end;
        return apply(body);
    });
    if (!loaded) return loaded.error();
    if (applied != committed)
        return Error{Errc::kIo, path() + ": the topic catalog changed while it was read"};
    journal_.resume_at(committed);
    // The first group was synced before the file got its name.
    return read_only || last_group == 0 ? Status{} : journal_.make_durable(last_group);
}

Status TopicCatalog::commit(const FileIndex& index, const TopicChanges& changes) {
    WALRUS_ASSERT(index.is_sparse() && (empty() || index.number() == next_file_));
    const std::string group = encode_group(empty() ? index.number() : first_file(), index, changes);
    bool rewritten = false;
    if (journal_.size() == 0 || journal_.size() > 2 * rewritten_bytes_ + kCatalogSlackBytes) {
        Status replaced = journal_.replace([&](const JournalFile::Write& write) -> Status {
            WALRUS_RETURN_IF_ERROR(write_topics(write));
            return write(group);
        });
        // An append needs less space than a rewrite.
        if (!replaced && journal_.size() == 0) return replaced;
        rewritten = replaced.has_value();
        if (rewritten) rewritten_bytes_ = journal_.size();
    }
    if (!rewritten) WALRUS_RETURN_IF_ERROR(journal_.append(group));
    for (Bytes left = as_bytes(group); !left.empty();) {
        const auto size = load_le<std::uint32_t>(left.data());
        const Status applied = apply(left.subspan(JournalFile::kEntryHeaderBytes, size));
        WALRUS_ASSERT(applied);
        left = left.subspan(JournalFile::kEntryHeaderBytes + size);
    }
    return {};
}

Status TopicCatalog::write_topics(const JournalFile::Write& write) const {
    CatalogEncoder encoder;
    // Old WAL files can still have frames of a deleted topic, so its id must not be used again.
    if (highest_id() != 0 && topics_.find(highest_id()) == nullptr)
        encoder.add(CatalogKind::kDeleted, {highest_id()});
    Status written;
    topics_.visit_from(0, [&](std::uint32_t id, const Entry& entry) {
        encoder.add_topic(id, entry, entry.text);
        if (encoder.size() > 8 * kCatalogEntryBytes) written = write(encoder.take());
        return written.has_value();
    });
    return written ? write(encoder.take()) : written;
}

Status TopicCatalog::apply(Bytes body) {
    const auto kind = static_cast<CatalogKind>(body.front());
    const std::lock_guard lock(mutex_);
    for (Bytes left = body.subspan(1); !left.empty();) {
        bool valid = false;
        switch (kind) {
            case CatalogKind::kTopics: valid = apply_topic(left); break;
            case CatalogKind::kDeleted: valid = apply_deleted(left); break;
            case CatalogKind::kAppended: valid = apply_appended(left); break;
            case CatalogKind::kCommit: valid = apply_commit(left); break;
        }
        if (!valid)
            return Error{Errc::kCorruption, path() + ": the topic catalog has an invalid entry"};
    }
    return {};
}

bool TopicCatalog::apply_topic(Bytes& left) {
    std::uint32_t id = 0;
    std::uint64_t size = 0;
    Entry entry;
    if (!take_numbers(left, id, entry.log_end.value, entry.end_bytes, entry.first_file,
                      entry.last_file, size))
        return false;
    if (size < 2 || size > left.size() || static_cast<std::uint64_t>(left.front()) >= size ||
        topics_.find(id) != nullptr)
        return false;
    entry.text = std::string(as_text(left.first(size)));
    left = left.subspan(size);
    const std::uint32_t hash = catalog_hash(entry.name());
    names_[bucket_of(hash)].push_back({hash, id});
    topics_.assign(id, std::move(entry));
    highest_id_ = std::max(highest_id(), id);
    return true;
}

bool TopicCatalog::apply_deleted(Bytes& left) {
    std::uint32_t id = 0;
    if (!take_numbers(left, id)) return false;
    highest_id_ = std::max(highest_id(), id);
    const Entry* entry = topics_.find(id);
    if (entry == nullptr) return true;  // It was created and deleted within one WAL file.
    std::erase_if(names_[bucket_of(catalog_hash(entry->name()))],
                  [&](const NameHash& each) { return each.id == id; });
    topics_.erase(id);
    return true;
}

bool TopicCatalog::apply_appended(Bytes& left) {
    std::uint32_t id = 0;
    std::uint64_t file = 0;
    Offset log_end;
    std::uint64_t bytes = 0;
    if (!take_numbers(left, id, file, log_end.value, bytes)) return false;
    Entry* entry = topics_.find(id);
    if (entry == nullptr || log_end <= entry->log_end) return false;
    if (entry->end_bytes / kWaypointBytes != (entry->end_bytes + bytes) / kWaypointBytes) {
        std::string waypoint;
        put_uvarint(waypoint, file);
        put_uvarint(waypoint, log_end.value);
        reserve_tightly(entry->text, waypoint.size());
        entry->text += waypoint;
    }
    entry->log_end = log_end;
    entry->end_bytes += bytes;
    entry->last_file = file;
    return true;
}

bool TopicCatalog::apply_commit(Bytes& left) {
    std::uint64_t first = 0;
    std::uint64_t next = 0;
    if (!take_numbers(left, first, next) || first == 0 || next <= first) return false;
    if (!empty() && (first != first_file_ || next != next_file_ + 1)) return false;
    first_file_ = first;
    next_file_ = next;
    return true;
}

CatalogTopic TopicCatalog::describe(std::uint32_t id, const Entry& entry) {
    return {.id = id,
            .name = std::string(entry.name()),
            .log_end = entry.log_end,
            .end_bytes = entry.end_bytes,
            .first_file = entry.first_file,
            .last_file = entry.last_file};
}

std::size_t TopicCatalog::size() const {
    const std::lock_guard lock(mutex_);
    return topics_.size();
}

bool TopicCatalog::contains(std::uint32_t id) const {
    const std::lock_guard lock(mutex_);
    return topics_.find(id) != nullptr;
}

std::optional<CatalogTopic> TopicCatalog::find(std::uint32_t id) const {
    const std::lock_guard lock(mutex_);
    const Entry* entry = topics_.find(id);
    if (entry == nullptr) return std::nullopt;
    return describe(id, *entry);
}

std::optional<CatalogTopic> TopicCatalog::find(std::string_view name) const {
    const std::uint32_t hash = catalog_hash(name);
    const std::lock_guard lock(mutex_);
    const auto bucket = names_.find(bucket_of(hash));
    if (bucket == names_.end()) return std::nullopt;
    for (const NameHash& each : bucket->second) {
        if (each.hash != hash) continue;
        const Entry& entry = *topics_.find(each.id);
        if (entry.name() == name) return describe(each.id, entry);
    }
    return std::nullopt;
}

std::vector<CatalogTopic> TopicCatalog::list(std::uint64_t from, std::uint64_t to) const {
    std::vector<CatalogTopic> topics;
    const std::lock_guard lock(mutex_);
    topics_.visit_from(static_cast<std::uint32_t>(from), [&](std::uint32_t id, const Entry& entry) {
        if (id < to) topics.push_back(describe(id, entry));
        return id < to;
    });
    return topics;
}

std::optional<std::uint64_t> TopicCatalog::file_at_or_after(std::uint32_t id, Offset offset) const {
    const std::lock_guard lock(mutex_);
    const Entry* entry = topics_.find(id);
    if (entry == nullptr) return std::nullopt;
    Bytes left = as_bytes(entry->waypoints());
    std::uint64_t file = 0;
    for (Offset end; take_numbers(left, file, end.value);)
        if (end > offset) return file;
    return entry->last_file;
}

}  // namespace walrus::wal
