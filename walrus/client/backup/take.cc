#include "walrus/client/backup/take.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "walrus/client/backup/between_commits.h"
#include "walrus/client/backup/copy_groups.h"
#include "walrus/client/backup/partitions.h"
#include "walrus/client/backup/permissions.h"
#include "walrus/client/backup/principals.h"
#include "walrus/client/backup/retention.h"
#include "walrus/client/backup/survey.h"
#include "walrus/client/group_requests.h"

namespace walrus::client::backup {
namespace {

// The one point: a topic that is gone by then is left out.
Status look_up_ends(KafkaNodes& nodes, std::vector<Topic>& topics) {
    const std::vector<Place> places = places_of(topics);
    const auto stable = offsets_at(nodes, places, Edge::kStable);
    if (!stable) return stable.error();
    const auto ends = offsets_at(nodes, places, Edge::kEnd);
    if (!ends) return ends.error();
    const auto starts = offsets_at(nodes, places, Edge::kStart);
    if (!starts) return starts.error();
    std::erase_if(topics, [&](Topic& topic) {
        for (std::size_t i = 0; i < topic.partitions.size(); ++i) {
            const Place place{topic.name, static_cast<std::int32_t>(i)};
            const auto end = ends->find(place);
            const auto start = starts->find(place);
            if (end == ends->end() || start == starts->end() || !stable->contains(place))
                return true;
            Partition& partition = topic.partitions[i];
            partition.end_offset = end->second;
            partition.start_offset = std::min(start->second, end->second);
            partition.open_offsets =
                end->second - std::clamp(stable->at(place), partition.start_offset, end->second);
        }
        return false;
    });
    return {};
}

// Returns true if one of `ends` is after the last stable offset of its partition in `known`.
bool ends_after(const Offsets& ends, const Topic& known) {
    return std::ranges::any_of(ends, [&](const auto& end) {
        const auto index = static_cast<std::size_t>(end.first.second);
        return index < known.partitions.size() &&
               end.second > known.partitions[index].stable_offset();
    });
}

// Then records of `known` may have given way to later ones, and tombstones behind it may be gone.
Result<bool> is_compacted_beyond(KafkaNodes& nodes, const Topic& known) {
    const auto ends = offsets_at(nodes, places_of(known), Edge::kCompacted);
    if (!ends) return ends.error();
    return ends_after(*ends, known);
}

// What is stable of `known`, and can still be read.
void inherit(const Topic& known, Topic& topic) {
    for (std::size_t i = 0; i < known.partitions.size(); ++i) {
        const Partition& before = known.partitions[i];
        Partition& now = topic.partitions[i];
        if (now.start_offset >= before.stable_offset()) continue;
        now.last_base_offset = before.last_base_offset;
        now.last_crc = before.last_crc;
        std::ranges::copy_if(before.pieces, std::back_inserter(now.pieces),
                             [&](const Piece& piece) {
                                 return piece.end_offset > now.start_offset &&
                                        piece.end_offset <= before.stable_offset();
                             });
    }
}

// What the last backup had of the topic, as far as it can still be read.
Status take_over(KafkaNodes& nodes, const Manifest& last, Topic& topic, const Observer& observer) {
    const Topic* const known = find_topic(last.topics, topic.name);
    if (known == nullptr) return {};
    bool same = known->partitions.size() <= topic.partitions.size() &&
                (known->id.empty() || known->id == topic.id);
    if (same) {
        const auto is_overtaken = is_compacted_beyond(nodes, *known);
        if (!is_overtaken) return is_overtaken.error();
        if (*is_overtaken) return {};
    }
    for (std::size_t i = 0; same && i < known->partitions.size(); ++i) {
        const auto answer = is_same(nodes, {topic.name, static_cast<std::int32_t>(i)},
                                    known->partitions[i], topic.partitions[i]);
        if (!answer) return answer.error();
        same = *answer;
    }
    if (!same) {
        observer.note(fmt::format(
            "topic {} was compacted or recreated since backup {}; copying the whole topic again",
            topic.name, last.number));
        return {};
    }
    inherit(*known, topic);
    return {};
}

void note_deleted(const Manifest& last, const std::vector<Topic>& topics,
                  const Observer& observer) {
    for (const Topic& topic : last.topics)
        if (find_topic(topics, topic.name) == nullptr)
            observer.note(
                fmt::format("topic {} was deleted after backup {}, which still contains it",
                            topic.name, last.number));
}

// Kafka does not report how far it has compacted a partition.  If records of `wanted` were missing
// and the topic has grown, the records that replaced them may lie after its end offsets.
Result<bool> may_be_compacted_beyond(KafkaNodes& nodes, const Topic& wanted, const Topic& copied,
                                     bool has_gaps) {
    const bool has_same_starts =
        std::ranges::equal(wanted.partitions, copied.partitions, {}, &Partition::start_offset,
                           &Partition::start_offset);
    if (!has_gaps && (has_same_starts || !is_compacted(wanted))) return false;
    const auto ends = offsets_at(nodes, places_of(wanted), Edge::kStable);
    if (!ends) return ends.error();
    return ends_after(*ends, wanted);
}

// Where compaction passes the end of the backup, that moves on: else keys would be missing.
Status copy_topic(KafkaNodes& nodes, RecordCopier& copier, Topic& topic, const Observer& observer) {
    for (int pass = 0;; ++pass) {
        const Topic wanted = topic;
        const auto gaps = copier.copied().compacted_ranges;
        for (std::size_t i = 0; i < topic.partitions.size(); ++i)
            WALRUS_RETURN_IF_ERROR(
                copier.copy({topic.name, static_cast<std::int32_t>(i)}, topic.partitions[i]));
        const auto is_overtaken =
            is_walrus_topic(topic)
                ? is_compacted_beyond(nodes, wanted)
                : may_be_compacted_beyond(nodes, wanted, topic,
                                          copier.copied().compacted_ranges > gaps);
        if (!is_overtaken) return is_overtaken.error();
        if (!*is_overtaken) return {};
        // In Kafka, the gaps of the first pass may be older than the backup.
        if (pass == (is_walrus_topic(topic) ? 0 : 1))
            observer.note(
                fmt::format("topic {} was compacted during the backup, so it is saved as of a "
                            "later time than the other topics; to prevent this, set "
                            "min.compaction.lag.ms to at least the duration of a backup",
                            topic.name));
        std::vector<Topic> later = {topic};
        std::ranges::fill(later.front().partitions, Partition());
        WALRUS_RETURN_IF_ERROR(look_up_ends(nodes, later));
        if (later.empty()) return Error{Errc::kNotFound, "topic " + topic.name};
        inherit(topic, later.front());
        topic = std::move(later.front());
    }
}

// Copies what the last backup lacks.  If compaction has reached those records, it may have removed
// tombstones for keys of the last backup, so the whole topic is copied instead.
Status update_topic(KafkaNodes& nodes, RecordCopier& copier, const Manifest& last, Topic& topic,
                    const Observer& observer) {
    Topic whole = topic;
    WALRUS_RETURN_IF_ERROR(take_over(nodes, last, topic, observer));
    const bool is_incremental = topic != whole;
    const Copied before = copier.copied();
    WALRUS_RETURN_IF_ERROR(copy_topic(nodes, copier, topic, observer));
    if (!is_incremental || copier.copied().compacted_ranges == before.compacted_ranges) return {};
    copier.reset_counts(before);
    topic = std::move(whole);
    return copy_topic(nodes, copier, topic, observer);
}

// What is said of topics that are not in the backup would be refused when it is restored.
void forget_others(Manifest& manifest) {
    const auto is_saved = [&](const std::string& topic) {
        return find_topic(manifest.topics, topic) != nullptr;
    };
    keep_offsets(manifest.groups, is_saved);
    keep_offsets(manifest.share_groups, is_saved);
    std::erase_if(manifest.cursors,
                  [&](const SharedCursor& cursor) { return !is_saved(cursor.topic); });
}

// A source without Walrus topics may be Kafka, which has no admin API.  It needs none if it has no
// users, ACLs or quotas.
Status add_access(KafkaNodes& nodes, Result<std::string> access, Manifest& manifest) {
    if (access) {
        manifest.access = *std::move(access);
        return {};
    }
    if (std::ranges::none_of(manifest.topics, is_walrus_topic)) {
        const auto users = with_retries(nodes, [&] { return list_users_and_quotas(nodes); });
        if (!users) return users.error();
        const auto has_acls = with_retries(nodes, [&] { return lists_acls(nodes); });
        if (!has_acls) return has_acls.error();
        if (users->names.empty() && !users->is_denied && !*has_acls) return {};
    }
    return Error{
        Errc::kIo,
        fmt::format("cannot back up the users, ACLs and quotas, which only the admin API of Walrus "
                    "provides: {}; "
                    "check --admin and --admin-token-file, or leave them out with --without-users",
                    access.error().message)};
}

Status add_cursors(Result<std::vector<SharedCursor>> cursors, Manifest& manifest) {
    manifest.has_cursors = cursors.has_value();
    if (cursors) manifest.cursors = *std::move(cursors);
    if (manifest.has_cursors || std::ranges::none_of(manifest.topics, is_walrus_topic)) return {};
    return Error{
        Errc::kIo,
        fmt::format("cannot back up the text protocol's shared cursors: {}; check --admin and "
                    "--admin-token-file, or leave them out with --without-cursors",
                    cursors.error().message)};
}

// Returns the options with an observer that records the allowed omissions in `manifest`.
TakeOptions recording_omissions(TakeOptions options, Manifest& manifest) {
    if (options.without_users)
        manifest.omissions.emplace_back("users, ACLs and quotas were left out (--without-users)");
    if (options.without_cursors)
        manifest.omissions.emplace_back("shared cursors were left out (--without-cursors)");
    if (!options.observer.omit) return options;
    options.observer.omit = [&manifest, omit = options.observer.omit](std::string_view text) {
        if (std::ranges::count(manifest.omissions, text) == 0)
            manifest.omissions.emplace_back(text);
        omit(text);
    };
    return options;
}

Status survey(KafkaNodes& nodes, const TakeOptions& options, Manifest& manifest) {
    WALRUS_RETURN_IF_ERROR(
        nodes.persist([&] { return check_nothing_is_hidden(nodes, true, options.observer); }));
    const auto is_protected = with_retries(nodes, [&] { return has_authorization(nodes); });
    if (!is_protected) return is_protected.error();
    manifest.had_authorization = *is_protected;
    const auto minutes = offsets_retention_minutes(nodes);
    if (!minutes) return minutes.error();
    manifest.offsets_retention_minutes = *minutes;
    // This request comes first, because it makes the broker catch up with the controller.
    auto access = options.without_users ? std::string() : options.access();
    auto cursors = options.without_cursors ? std::vector<SharedCursor>() : options.cursors();
    Survey listed;
    const auto look = [&]() -> Status {
        WALRUS_RETURN_IF_ERROR(nodes.refresh());
        auto found = survey_cluster(nodes);
        if (!found) return std::move(found).error();
        WALRUS_RETURN_IF_ERROR(check_groups_can_be_copied(*found, options.observer));
        manifest.topics = std::move(found->topics);
        manifest.groups = std::move(found->groups);
        manifest.share_groups = std::move(found->share_groups);
        listed.listed_groups = std::move(found->listed_groups);
        manifest.taken_ms = options.clock.wall_ms();
        return look_up_ends(nodes, manifest.topics);
    };
    WALRUS_RETURN_IF_ERROR(between_commits(nodes, look));
    WALRUS_RETURN_IF_ERROR(add_access(nodes, std::move(access), manifest));
    WALRUS_RETURN_IF_ERROR(add_cursors(std::move(cursors), manifest));
    manifest.has_cursors = manifest.has_cursors && !options.without_cursors;
    auto configs = survey_group_configs(nodes, listed, options.observer);
    if (!configs) return std::move(configs).error();
    manifest.group_configs = std::move(*configs);
    return {};
}

}  // namespace

Result<Taken> take(KafkaNodes& nodes, Store& store, const TakeOptions& options) {
    Manifest last;
    if (!store.numbers().empty()) {
        auto read = store.read(store.numbers().back());
        if (!read) return std::move(read).error();
        last = std::move(*read);
    }
    Taken taken;
    Manifest& manifest = taken.manifest;
    manifest.number = store.next_number();
    manifest.cluster_id = nodes.metadata().cluster_id.value_or("");
    WALRUS_RETURN_IF_ERROR(survey(nodes, recording_omissions(options, manifest), manifest));
    for (const Topic& topic : manifest.topics)
        WALRUS_RETURN_IF_ERROR(check_topic_permissions(nodes, topic.name, ClusterRole::kSource));
    note_deleted(last, manifest.topics, options.observer);

    RecordsWriter writer = store.records();
    RecordCopier copier(nodes, writer, options.bytes_per_s, options.observer);
    for (Topic& topic : manifest.topics) {
        Status copied = update_topic(nodes, copier, last, topic, options.observer);
        if (copied) continue;
        const Errc code = copied.error().code;
        if (code != Errc::kNotFound && code != Errc::kFenced) return std::move(copied).error();
        // A topic that still has its id was truncated, not deleted.
        WALRUS_RETURN_IF_ERROR(nodes.persist([&] { return nodes.refresh(); }));
        if (!topic.id.empty() && still_exists(nodes, topic))
            return Error{
                Errc::kFenced,
                fmt::format("topic {} became shorter during the backup; run the backup again",
                            topic.name)};
        topic.partitions.clear();
    }
    // The copy of a recreated topic could mix the records of both incarnations.
    WALRUS_RETURN_IF_ERROR(nodes.persist([&] { return nodes.refresh(); }));
    std::erase_if(manifest.topics, [&](const Topic& topic) {
        const bool is_recreated = nodes.topic(topic.name) != nullptr && !still_exists(nodes, topic);
        if (!topic.partitions.empty() && !is_recreated) return false;
        options.observer.warn(
            fmt::format("topic {} was deleted during the backup and is not included", topic.name));
        return true;
    });
    forget_others(manifest);
    WALRUS_RETURN_IF_ERROR(writer.finish());
    WALRUS_RETURN_IF_ERROR(store.add_record_counts(manifest));
    WALRUS_RETURN_IF_ERROR(store.add(manifest));
    taken.copied = copier.copied();
    return taken;
}

}  // namespace walrus::client::backup
