#include "walrus/client/backup/migration/migration.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "walrus/base/crc32c.h"
#include "walrus/client/backup/migration/record_comparison.h"
#include "walrus/client/backup/migration/topic_mirror.h"
#include "walrus/client/backup/restore.h"

namespace walrus::client::backup {

using namespace protocol::kafka;

namespace {

std::uint32_t mark_of_source(const KafkaNodes& source) {
    return crc32c(as_bytes("migration from " + source.metadata().cluster_id.value_or("")));
}

std::vector<Place> places_of_topics(const std::vector<Topic>& topics) {
    std::vector<Place> places;
    for (const Topic& topic : topics)
        for (std::int32_t i = 0; i < std::ssize(topic.partitions); ++i)
            places.emplace_back(topic.name, i);
    return places;
}

const Partition& partition_at(const Survey& survey, const Place& place) {
    return find_topic(survey.topics, place.first)
        ->partitions.at(static_cast<std::size_t>(place.second));
}

// Retention is no activity of a client, so start offsets do not count.
bool has_same_ends(const Topic& left, const Topic& right) {
    return left.name == right.name &&
           std::ranges::equal(left.partitions, right.partitions, {}, &Partition::end_offset,
                              &Partition::end_offset);
}

}  // namespace

Migration::Migration(KafkaNodes& source, KafkaNodes& target, std::vector<std::string> topics,
                     const Observer& observer)
    : source_(source),
      target_(target),
      selected_(std::move(topics)),
      observer_(observer),
      topics_(target, mark_of_source(source), observer),
      records_(source, target, mark_of_source(source)),
      acls_(source, target, observer) {}

Result<Survey> Migration::survey_source() {
    WALRUS_RETURN_IF_ERROR(source_.refresh());
    Result<Survey> survey = survey_cluster(source_);
    if (!survey) return survey;
    for (const std::string& name : selected_)
        if (find_topic(survey->topics, name) == nullptr)
            return Error{
                Errc::kInvalidArgument,
                fmt::format("cannot migrate topic {}: the source does not list it; check --topics",
                            name)};
    std::erase_if(survey->topics, [&](const Topic& topic) {
        return !selected_.empty() && std::ranges::count(selected_, topic.name) == 0;
    });
    for (Group& group : survey->groups) {
        std::erase_if(group.offsets, [&](const GroupOffset& at) {
            return find_topic(survey->topics, at.topic) == nullptr;
        });
        std::ranges::sort(group.offsets, {},
                          [](const GroupOffset& at) { return std::tie(at.topic, at.partition); });
    }
    std::erase_if(survey->groups, [](const Group& group) { return group.offsets.empty(); });
    WALRUS_RETURN_IF_ERROR(add_inherited_configs(source_, survey->topics));
    const std::vector<Place> places = places_of_topics(survey->topics);
    for (const Edge edge : {Edge::kStart, Edge::kEnd}) {
        const Result<Offsets> offsets = offsets_at(source_, places, edge);
        if (!offsets) return offsets.error();
        if (offsets->size() < places.size())
            return Error{Errc::kNotFound, "a topic of the source has just been deleted"};
        for (Topic& topic : survey->topics)
            for (std::int32_t index = 0; Partition & partition : topic.partitions)
                (edge == Edge::kStart ? partition.start_offset : partition.end_offset) =
                    offsets->at({topic.name, index++});
    }
    return survey;
}

Result<bool> Migration::synchronize(bool is_cut_over) {
    Result<Survey> survey = survey_source();
    if (!survey) return survey.error();
    const bool has_changed = survey->groups != survey_.groups ||
                             !std::ranges::equal(survey->topics, survey_.topics, has_same_ends);
    survey_ = std::move(*survey);
    for (const std::string& group : survey_.share_groups)
        observer_.warn(
            fmt::format("share group {} is not copied, because Walrus has no share groups", group));
    if (!is_cut_over) topics_.reject_finished_topics();
    WALRUS_RETURN_IF_ERROR(target_.refresh());
    WALRUS_RETURN_IF_ERROR(create_mirrored_topics(target_, topics_, survey_.topics));
    places_ = places_of_topics(survey_.topics);
    std::vector<Place> unfinished = places_;
    std::erase_if(unfinished,
                  [&](const Place& place) { return topics_.finished().contains(place.first); });
    WALRUS_RETURN_IF_ERROR(records_.resume(unfinished));
    WALRUS_RETURN_IF_ERROR(follow_start_offsets());
    WALRUS_RETURN_IF_ERROR(copy_group_offsets());
    if (!selected_.empty()) {
        observer_.warn("ACLs are not copied with --topics");
        return has_changed;
    }
    const Result<std::size_t> acls = acls_.copy();
    if (!acls) return acls.error();
    acl_count_ = *acls;
    WALRUS_RETURN_IF_ERROR(acls_.report_users_and_quotas());
    WALRUS_RETURN_IF_ERROR(report_deleted_topics());
    return has_changed;
}

Status Migration::follow_start_offsets() {
    Result<Offsets> starts = offsets_at(target_, places_, Edge::kStart);
    if (!starts) return starts.error();
    for (const auto& [place, position] : records_.positions()) {
        const std::int64_t start = std::min(position, partition_at(survey_, place).start_offset);
        if (start > (*starts)[place]) WALRUS_RETURN_IF_ERROR(delete_before(target_, place, start));
    }
    return {};
}

Status Migration::copy_group_offsets() {
    for (const Group& group : survey_.groups) {
        if (committed_[group.name] == group) continue;
        const Status status = commit_offsets(target_, group);
        if (status)
            committed_[group.name] = group;
        else if (status.error().code == Errc::kBusy)
            observer_.warn(
                fmt::format("the offsets of group {} are not copied, because it has members in "
                            "Walrus; stop them until the cut-over",
                            group.name));
        else
            return status.error();
    }
    std::erase_if(committed_, [&](const auto& entry) {
        return !std::ranges::binary_search(survey_.groups, entry.first, {}, &Group::name);
    });
    return {};
}

Status Migration::report_deleted_topics() {
    std::vector<std::string> names;
    for (const MetadataTopicResponse& topic : target_.metadata().topics)
        if (find_topic(survey_.topics, topic.name) == nullptr) names.push_back(topic.name);
    const auto configs = topic_configs(target_, names);
    if (!configs) return configs.error();
    for (std::size_t i = 0; i < names.size(); ++i)
        if (topics_.has_mark((*configs)[i]))
            observer_.warn(
                fmt::format("topic {0} no longer exists in the source; its copy stays without "
                            "retention until you run `walrus-cli topics delete {0}`",
                            names[i]));
    return {};
}

Status Migration::measure_lag() {
    Result<Offsets> ends = offsets_at(source_, places_, Edge::kEnd);
    if (!ends) return ends.error();
    lag_ = 0;
    for (const auto& [place, position] : records_.positions())
        lag_ += std::max<std::int64_t>(0, (*ends)[place] - position);
    return {};
}

MigrationStatus Migration::status() const {
    return {survey_.topics.size(),  places_.size(), survey_.groups.size(), acl_count_, lag_,
            records_.copied_bytes()};
}

Result<std::uint64_t> Migration::verify_records(
    std::int64_t offsets, const std::function<Status(std::uint64_t)>& on_progress) {
    std::map<Place, ComparedRange> ranges;
    for (const Place& place : places_) {
        const Partition& partition = partition_at(survey_, place);
        const bool is_compacted = std::ranges::any_of(
            find_topic(survey_.topics, place.first)->configs, [](const auto& config) {
                return config.first == "cleanup.policy" &&
                       config.second.find("compact") != std::string::npos;
            });
        const std::int64_t end = records_.positions().contains(place)
                                     ? records_.positions().at(place)
                                     : partition.end_offset;
        ranges[place] = {std::max(partition.start_offset, end - offsets), end, is_compacted};
    }
    return compare_records(source_, target_, ranges, on_progress);
}

Status Migration::verify_offsets() {
    Result<Offsets> ends = offsets_at(target_, places_, Edge::kEnd);
    if (!ends) return ends.error();
    for (const Place& place : places_)
        if ((*ends)[place] != partition_at(survey_, place).end_offset)
            return Error{
                Errc::kCorruption,
                fmt::format(
                    "verification failed: {} ends at offset {} in the source and at {} in Walrus; "
                    "stop all producers of both clusters and run the cut-over again",
                    to_string(place), partition_at(survey_, place).end_offset, (*ends)[place])};
    const Result<Survey> copy = survey_cluster(target_);
    if (!copy) return copy.error();
    for (const Group& group : survey_.groups) {
        Offsets copied;
        for (const Group& same :
             std::ranges::equal_range(copy->groups, group.name, {}, &Group::name))
            for (const GroupOffset& at : same.offsets) copied[{at.topic, at.partition}] = at.offset;
        for (const GroupOffset& at : group.offsets)
            if (const Place place(at.topic, at.partition);
                !copied.contains(place) || copied[place] != at.offset)
                return Error{
                    Errc::kCorruption,
                    fmt::format(
                        "verification failed: group {} does not have the source's offset {} for "
                        "{}; stop its consumers in Walrus and run the cut-over again",
                        group.name, at.offset, to_string(place))};
    }
    return {};
}

Status Migration::finish() {
    WALRUS_RETURN_IF_ERROR(topics_.finish());
    return target_.persist(
        [&] { return mirror_topic_configs(target_, survey_.topics, observer_); });
}

}  // namespace walrus::client::backup
