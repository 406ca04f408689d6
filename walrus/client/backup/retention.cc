#include "walrus/client/backup/retention.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <optional>
#include <set>

#include "walrus/base/text.h"
#include "walrus/client/backup/partitions.h"
#include "walrus/client/backup/permissions.h"
#include "walrus/protocol/kafka/config_messages.h"
#include "walrus/protocol/kafka/log_messages.h"

namespace walrus::client::backup {

using namespace protocol::kafka;

namespace {

// Clients need some time to start, so a record that expires within this time counts as expired.
// Other records may expire this much sooner than in the source.
constexpr std::int64_t kMaxMarginMs = 3'600'000;
// Walrus does not wait for the expiry of a record that is dated further ahead (expiry.cc).
constexpr std::int64_t kPlausibleLeadMs = 3'600'000;
// A producer with a wrong time zone stays within this lead.
constexpr std::int64_t kTimeZoneLeadMs = 86'400'000;

struct ExceededLimit {
    std::string config = {};
    std::int64_t limit = 0;
    std::int64_t raised = 0;      // -1 means no limit.
    bool is_exceeded_now = true;  // Otherwise, the records would expire too soon at a later time.
    Offsets kept_from = {};       // The first offset that is within the limit, where that is known.
};

using TimedOffsets = std::map<Place, TimedOffset>;

// Returns -1 for a config that is unknown or practically unlimited.
std::int64_t limit_of(const Topic& topic, std::string_view name, const RetentionReview& review) {
    const std::string* text = effective_config(topic, name);
    if (text == nullptr) text = find_config(review.defaults, name);
    const std::int64_t value =
        text == nullptr ? -1 : parse_number<std::int64_t>(*text).value_or(-1);
    return value < 0 || value > INT64_MAX / 4 ? -1 : value;
}

// Returns the time to add to retention.ms for records from the future, or -1 if none is enough.
Result<std::int64_t> future_lead_ms(KafkaNodes& nodes, const Topic& topic,
                                    const TimedOffsets& oldest, std::int64_t now_ms) {
    const auto is_future = [&](const auto& entry) {
        return entry.second.timestamp_ms > now_ms + kPlausibleLeadMs;
    };
    // A search by timestamp cannot find the age of the records that follow such a first record.
    if (std::ranges::any_of(oldest, is_future)) return -1;
    for (const std::int64_t lead_ms : {std::int64_t{0}, kTimeZoneLeadMs}) {
        const auto found =
            offsets_by_time(nodes, places_of(topic), now_ms + kPlausibleLeadMs + lead_ms + 1);
        if (!found) return found.error();
        if (std::ranges::none_of(*found, is_future)) return lead_ms;
    }
    return -1;
}

// Returns true if a backup has offsets without records.  They may have been transaction markers,
// whose timestamps keep a segment of Kafka.
bool may_have_had_markers(const Topic& topic, const Place& place) {
    const Partition& partition = topic.partitions.at(static_cast<std::size_t>(place.second));
    return partition.records >= 0 &&
           partition.records < partition.end_offset - partition.start_offset;
}

// Raises the limit for the partitions whose oldest record is dated before `expired_ms`.
Status keep_expired_records(KafkaNodes& nodes, const Topic& topic, const TimedOffsets& oldest,
                            std::int64_t expired_ms, const RetentionReview& review,
                            ExceededLimit& age) {
    std::vector<Place> affected;
    for (const auto& [place, record] : oldest)
        if (record.timestamp_ms >= 0 && record.timestamp_ms < expired_ms) affected.push_back(place);
    age.is_exceeded_now = !affected.empty();
    const auto unexpired = offsets_by_time(nodes, affected, review.served_ms - age.limit);
    if (!unexpired) return unexpired.error();
    const auto kept =
        offsets_by_time(review.copy != nullptr ? *review.copy : nodes, affected, expired_ms);
    if (!kept) return kept.error();
    for (const auto& [place, record] : *kept)
        age.kept_from[place] =
            record.offset >= 0
                ? record.offset
                : topic.partitions.at(static_cast<std::size_t>(place.second)).end_offset;
    const std::int64_t segment_ms = limit_of(topic, "segment.ms", review);
    for (const auto& [place, record] : *unexpired) {
        // Bounds how much newer the newest record of the oldest record's segment can be.  That
        // record is not found if it is a transaction marker or lies before the log start offset.
        const std::int64_t first_ms = oldest.at(place).timestamp_ms;
        std::int64_t span_ms = std::max<std::int64_t>(0, review.served_ms - first_ms);
        // A record that is still served this long after its expiry is in a longer segment.
        const bool outlived_segment = span_ms > age.limit + 2 * segment_ms + kMaxMarginMs;
        if (segment_ms >= 0 && record.offset >= 0 && !outlived_segment)
            span_ms = std::min(span_ms, std::max(segment_ms, record.timestamp_ms - first_ms));
        age.raised = std::max(age.raised, age.limit + span_ms + review.now_ms - review.served_ms);
    }
    return {};
}

// Raises the limit if a record may share its segment with one that is over `margin_ms` newer.
Status keep_unexpired_records(KafkaNodes& nodes, const Topic& topic, const TimedOffsets& oldest,
                              std::int64_t margin_ms, const RetentionReview& review,
                              const Observer& observer, ExceededLimit& age) {
    Timestamps times_ms;
    for (const auto& [place, record] : oldest)
        if (record.timestamp_ms >= 0 && record.timestamp_ms < review.served_ms - margin_ms)
            times_ms[place] = record.timestamp_ms + margin_ms;
    const auto newer = offsets_by_time(nodes, times_ms);
    if (!newer) return newer.error();
    const std::int64_t segment_ms = limit_of(topic, "segment.ms", review);
    bool has_newer = false;
    for (const auto& [place, record] : *newer) {
        if (record.offset < 0 && !may_have_had_markers(topic, place)) continue;
        has_newer = true;
        std::int64_t span_ms = review.served_ms - oldest.at(place).timestamp_ms;
        if (segment_ms >= 0) span_ms = std::min(span_ms, segment_ms);
        if (span_ms > margin_ms) age.raised = std::max(age.raised, age.limit + span_ms);
    }
    // Kafka does not report its segments' boundaries.
    if (has_newer && age.raised == age.limit)
        observer.warn(fmt::format(
            "topic {} keeps retention.ms={}, because its segments should span at most "
            "segment.ms={}; if you lowered segment.ms recently, the source keeps older records "
            "longer than Walrus will, so raise retention.ms",
            topic.name, age.limit, segment_ms));
    const auto lead_ms = future_lead_ms(nodes, topic, oldest, review.now_ms);
    if (!lead_ms) return lead_ms.error();
    age.raised = *lead_ms < 0 ? -1 : age.raised + *lead_ms;
    return {};
}

Status check_age(KafkaNodes& nodes, const Topic& topic, const RetentionReview& review,
                 const Observer& observer, std::vector<ExceededLimit>& all) {
    const std::int64_t limit = limit_of(topic, "retention.ms", review);
    if (limit < 0 || limit >= review.served_ms) return {};
    const auto oldest =
        offsets_by_time(review.copy != nullptr ? *review.copy : nodes, places_of(topic), 0);
    if (!oldest) return oldest.error();
    const std::int64_t margin_ms = std::min(kMaxMarginMs, limit / 10);
    ExceededLimit age{.config = "retention.ms", .limit = limit, .raised = limit};
    WALRUS_RETURN_IF_ERROR(keep_expired_records(nodes, topic, *oldest,
                                                review.now_ms - limit + margin_ms, review, age));
    // A backup of an earlier release has no inherited configs, so its source's limits are unknown.
    if (review.mode == RetentionMode::kExtend && !topic.inherited_configs.empty())
        WALRUS_RETURN_IF_ERROR(
            keep_unexpired_records(nodes, topic, *oldest, margin_ms, review, observer, age));
    if (age.raised == limit) return {};
    if (effective_config(topic, "retention.ms") == nullptr) age.raised = -1;
    all.push_back(std::move(age));
    return {};
}

// Returns the size of the topic's largest replica, or nothing if the principal cannot read it.
Result<std::optional<std::int64_t>> largest_replica_bytes(KafkaNodes& nodes, const Topic& topic) {
    std::optional<std::int64_t> largest;
    // A backup knows the sizes of its partitions.
    for (const Partition& partition : topic.partitions)
        for (std::int64_t size = 0; const Piece& piece : partition.pieces) {
            size += static_cast<std::int64_t>(piece.size_bytes);
            largest = std::max(largest.value_or(0), size);
        }
    if (largest) return largest;
    const auto leaders = by_leader(nodes, places_of(topic));
    if (!leaders) return leaders.error();
    for (const auto& [link, places] : *leaders) {
        LogDirTopic wanted{.name = topic.name};
        for (const Place& place : places) wanted.partitions.push_back(place.second);
        const auto response =
            link->ask<DescribeLogDirsResponse>(DescribeLogDirsRequest{std::vector{wanted}}, 1);
        if (!response) return response.error();
        for (const DescribedLogDir& directory : response->directories)
            for (const DescribedLogDirTopic& described : directory.topics)
                for (const LogDirPartition& partition : described.partitions)
                    largest = std::max(largest.value_or(0), partition.size_bytes);
    }
    return largest;
}

Status check_size(KafkaNodes& nodes, const Topic& topic, const RetentionReview& review,
                  std::vector<ExceededLimit>& all) {
    const std::int64_t limit = limit_of(topic, "retention.bytes", review);
    if (limit < 0) return {};
    const auto size = largest_replica_bytes(nodes, topic);
    if (!size) return size.error();
    if (*size && **size <= limit) return {};
    const std::int64_t segment_bytes =
        review.mode == RetentionMode::kRestart
            ? 0
            : std::max<std::int64_t>(0, limit_of(topic, "segment.bytes", review));
    all.push_back({"retention.bytes", limit, std::max(size->value_or(0), limit + segment_bytes)});
    return {};
}

// Returns a clause that names the groups that have not read the affected records, or "".
std::string unread_clause(
    const ExceededLimit& exceeded,
    const std::multimap<Place, std::pair<std::string_view, std::int64_t>>& commits) {
    std::set<std::string_view> names;
    for (const auto& [place, kept_from] : exceeded.kept_from)
        for (auto [at, end] = commits.equal_range(place); at != end; ++at)
            if (at->second.second < kept_from) names.insert(at->second.first);
    return names.empty() ? ""
                         : fmt::format(" that the groups {} have not read", fmt::join(names, ", "));
}

}  // namespace

Result<ConfigsByTopic> review_retention(KafkaNodes& nodes, const std::vector<Topic>& topics,
                                        const std::vector<Group>& groups,
                                        const RetentionReview& review, const Observer& observer) {
    std::multimap<Place, std::pair<std::string_view, std::int64_t>> commits;
    for (const Group& group : groups)
        for (const GroupOffset& at : group.offsets)
            commits.insert({{at.topic, at.partition}, {group.name, at.offset}});
    ConfigsByTopic raised;
    for (const Topic& topic : topics) {
        const std::string* const policy = effective_config(topic, "cleanup.policy");
        if (policy != nullptr && policy->find("delete") == std::string::npos) continue;
        std::vector<ExceededLimit> all;
        WALRUS_RETURN_IF_ERROR(check_age(nodes, topic, review, observer, all));
        WALRUS_RETURN_IF_ERROR(
            nodes.persist([&] { return check_size(nodes, topic, review, all); }));
        for (const ExceededLimit& each : all) {
            if (review.mode == RetentionMode::kExact) {
                observer.warn(
                    fmt::format("topic {0} has records beyond {1}={2}{3}, which can expire in "
                                "Walrus as soon as the copy is complete; raise {1} to keep them",
                                topic.name, each.config, each.limit, unread_clause(each, commits)));
                continue;
            }
            if (review.mode == RetentionMode::kRestart && each.config == "retention.ms") {
                raised[topic.name].emplace_back(kRetentionStartConfig,
                                                std::to_string(review.now_ms));
                observer.note(fmt::format(
                    "topic {} has records beyond retention.ms={}{}, so its retention counts from "
                    "now; "
                    "to let them expire, delete the topic config {}",
                    topic.name, each.limit, unread_clause(each, commits), kRetentionStartConfig));
                continue;
            }
            raised[topic.name].emplace_back(each.config, std::to_string(each.raised));
            observer.warn(fmt::format(
                "topic {0} has records {5} {1}={2}{3}, which Walrus would expire sooner than "
                "the source; the topic therefore gets {1}={4}, unless you pass --retention exact",
                topic.name, each.config, each.limit, unread_clause(each, commits), each.raised,
                each.is_exceeded_now ? "beyond" : "within"));
        }
    }
    return raised;
}

Result<std::int64_t> offsets_retention_minutes(KafkaNodes& nodes) {
    constexpr std::int8_t kBrokerResource = 4;
    std::int64_t minutes = 0;
    const auto describe_broker = [&]() -> Status {
        const DescribeConfigsRequest request{
            .resources = {{kBrokerResource, std::to_string(nodes.metadata().controller_id)}}};
        const auto response = nodes.ask_controller<DescribeConfigsResponse>(request, 1);
        if (!response) return response.error();
        for (const DescribedResource& resource : response->resources)
            for (const DescribedConfig& config : resource.configs)
                if (config.name == "offsets.retention.minutes")
                    minutes = parse_number<std::int64_t>(config.value.value_or("")).value_or(0);
        return {};
    };
    WALRUS_RETURN_IF_ERROR(nodes.persist(describe_broker));
    return minutes;
}

Status check_offsets_retention(KafkaNodes& target, std::int64_t source_minutes,
                               const Observer& observer) {
    const auto minutes = offsets_retention_minutes(target);
    if (!minutes) return minutes.error();
    if (*minutes == 0 || *minutes >= source_minutes) return {};
    return report_omission(
        fmt::format(
            "the source keeps the offsets of idle consumer groups for {0} minutes, but Walrus "
            "keeps them for {1}; set offsets_retention_minutes to {0} on all brokers",
            source_minutes, *minutes),
        observer);
}

}  // namespace walrus::client::backup
