// ListOffsets, OffsetForLeaderEpoch and DeleteRecords: where a partition begins and ends.
#include <algorithm>

#include "walrus/node/kafka/errors.h"
#include "walrus/node/kafka/requests.h"
#include "walrus/node/kafka/waiting_answer.h"

namespace walrus::node::kafka {

using namespace protocol::kafka;

namespace {

enum : std::int64_t {
    kLatest = -1,
    kEarliest = -2,
    kLatestTime = -3,  // The record with the latest time.
    kEarliestLocal = -4,
    kLatestTiered = -5,
    kEarliestPendingUpload = -6,
};

// The first version that has one of them.
std::int16_t version_of(std::int64_t timestamp) {
    switch (timestamp) {
        case kLatestTime: return 7;
        case kEarliestLocal: return 8;
        case kLatestTiered: return 9;
        case kEarliestPendingUpload: return 11;
        case kCompactedEnd: return 0;
        default: return timestamp < kEarliest ? INT16_MAX : 0;
    }
}

// Checks the client's leader epoch, and that this broker leads the partition, in Kafka's order.
ErrorCode leader_error(const broker::PartitionInfo& info, broker::BrokerId self,
                       std::int32_t client_epoch) {
    const ErrorCode error = epoch_error(client_epoch, info.client_epoch);
    if (info.leader == self) return error;
    const bool is_replica = std::ranges::count(info.replicas, self) > 0;
    return is_replica && error != ErrorCode::kNone ? error : ErrorCode::kNotLeaderOrFollower;
}

std::int64_t number(Offset offset) {
    return static_cast<std::int64_t>(offset.value);
}

using ListOffsetsAnswer = std::shared_ptr<WaitingAnswer<ListOffsetsResponse>>;

struct ListedPlace {
    ListOffsetsAnswer answer;
    std::int16_t version;
    std::size_t topic;
    std::size_t partition;
    bool is_committed_only;
    Offset limit = Offset{UINT64_MAX};  // No record from here on is found by its time.

    void refuse(ErrorCode error) const { fill(error, -1, -1, broker::kNoClientEpoch); }
    void fill(ErrorCode error, std::int64_t offset, std::int64_t timestamp_ms,
              std::int32_t leader_epoch) const {
        ListOffsetsPartitionResponse& part = answer->response.topics[topic].partitions[partition];
        part.error = error;
        part.timestamp = timestamp_ms;
        part.offset = offset;
        part.leader_epoch = leader_epoch;
        if (error == ErrorCode::kNone && offset >= 0) part.old_style_offsets = {offset};
    }
    // Reports an offset with the epoch of its record.  Tools commit this epoch with the offset, and
    // some consumers then commit no record whose epoch is lower.
    void report(broker::Partition& source, const broker::TimedOffset& found) const {
        source.leader_epoch_at(found.offset, [place = *this, found](std::int32_t epoch) {
            place.fill(ErrorCode::kNone, number(found.offset), found.timestamp_ms.value_or(-1),
                       epoch);
        });
    }
};

void find_time(const std::shared_ptr<broker::Partition>& partition, std::int64_t time,
               const ListedPlace& place) {
    partition->offset_at(time, [partition, place](const Result<broker::TimedOffset>& found) {
        if (!found) return place.refuse(read_error(found.error()));
        // The end of the log is no record; Kafka says that there is none.
        if (!found->timestamp_ms || found->offset >= place.limit)
            return place.refuse(ErrorCode::kNone);
        place.report(*partition, *found);
    });
}

// Halves the time between what is known to have a record and what is known to have none: 63 steps
// at most, each of which is told by the index or reads a little.
struct LatestTime {
    std::shared_ptr<broker::Partition> partition;
    ListedPlace place;
    std::int64_t none_from = INT64_MAX;  // No record is as late as that.
    broker::TimedOffset best = {};       // The first of the latest that were found.

    void look(std::int64_t time_ms) {
        partition->offset_at(
            time_ms, [search = *this, time_ms](const Result<broker::TimedOffset>& found) mutable {
                if (!found) return search.place.refuse(read_error(found.error()));
                if (found->timestamp_ms && found->offset < search.place.limit)
                    search.best = *found;
                else
                    search.none_from = time_ms;
                search.go_on();
            });
    }
    void go_on() {
        if (!best.timestamp_ms) return place.refuse(ErrorCode::kNone);  // There is no record.
        const std::int64_t known = *best.timestamp_ms;
        if (none_from - known > 1) return look(known + (none_from - known) / 2);
        place.report(*partition, best);
    }
};

void list_one(const Context& context, broker::BrokerId self, const std::string& topic,
              const ListOffsetsPartition& asked, const ListedPlace& place) {
    if (place.version < version_of(asked.timestamp))
        return place.refuse(ErrorCode::kUnsupportedVersion);
    if (!place.answer->asker().may(Operation::kDescribe, Resource::kTopic, topic))
        return place.refuse(ErrorCode::kTopicAuthorizationFailed);
    broker::Partition* partition = context.broker.find(topic, asked.index);
    if (partition == nullptr) return place.refuse(ErrorCode::kUnknownTopicOrPartition);
    const broker::PartitionInfo info = partition->info();
    const ErrorCode error = leader_error(info, self, asked.current_leader_epoch);
    if (error != ErrorCode::kNone) return place.refuse(error);
    place.refuse(ErrorCode::kRequestTimedOut);  // It stays if a callback is dropped.
    if (asked.timestamp == kLatest) {
        const auto tell = [place, current = info.client_epoch](const Result<Offset>& end) {
            if (!end) return place.refuse(read_error(end.error()));
            place.fill(ErrorCode::kNone, number(*end), -1, current);
        };
        return place.is_committed_only ? partition->stable_offset(tell)
                                       : partition->end_offset(tell);
    }
    if (asked.timestamp == kEarliest) return place.report(*partition, {info.log_start_offset});
    if (asked.timestamp == kEarliestLocal)
        return place.report(*partition, {info.local_start_offset});
    if (asked.timestamp == kCompactedEnd) return place.report(*partition, {info.compacted_end});
    if (asked.timestamp == kEarliestPendingUpload)
        return info.tiered_end ? place.report(*partition, {*info.tiered_end})
                               : place.refuse(ErrorCode::kNone);
    if (asked.timestamp == kLatestTiered)
        return info.tiered_end > info.log_start_offset
                   ? place.report(*partition, {Offset{info.tiered_end->value - 1}})
                   : place.refuse(ErrorCode::kNone);
    auto search = [kept = partition->shared_from_this(), place = place,
                   time = asked.timestamp](const Result<Offset>& limit) mutable {
        if (!limit) return place.refuse(read_error(limit.error()));
        place.limit = *limit;
        if (time != kLatestTime) return find_time(kept, time, place);
        LatestTime{.partition = kept, .place = place}.look(0);
    };
    place.is_committed_only ? partition->stable_offset(search) : search(place.limit);
}

}  // namespace

void handle(const Context& context, ListOffsetsRequest request, Call call) {
    const std::int16_t version = call.version;
    const broker::BrokerId self = context.broker.cluster().self;
    auto answer = make_waiting_answer<ListOffsetsResponse>(std::move(call));
    answer->response.topics.resize(request.topics.size());
    for (std::size_t t = 0; t < request.topics.size(); ++t) {
        const ListOffsetsTopic& asked = request.topics[t];
        ListOffsetsTopicResponse& topic = answer->response.topics[t];
        topic.name = asked.name;
        topic.partitions.resize(asked.partitions.size());
        for (std::size_t p = 0; p < asked.partitions.size(); ++p)
            topic.partitions[p].index = asked.partitions[p].index;
        for (std::size_t p = 0; p < asked.partitions.size(); ++p)
            list_one(context, self, asked.name, asked.partitions[p],
                     {answer, version, t, p, request.isolation_level != 0});
    }
    // As in Kafka, the timeout limits the searches that wait for object storage.
    const auto is_search = [](const ListOffsetsPartition& asked) {
        return asked.timestamp >= 0 || asked.timestamp == kLatestTime;
    };
    const auto has_search = [&](const ListOffsetsTopic& topic) {
        return std::ranges::any_of(topic.partitions, is_search);
    };
    if (request.timeout_ms <= 0 || answer.use_count() == 1 ||
        std::ranges::none_of(request.topics, has_search))
        return;
    context.loop.after_ms(static_cast<std::uint64_t>(request.timeout_ms),
                          [weak = std::weak_ptr(answer)] {
                              if (const auto waiting = weak.lock()) waiting->send();
                          });
}

// An older epoch ended where the present one's log goes on: no record that a client was given is
// ever taken back, so there is nothing that it must forget.  A restore is the exception, and the
// start of the local segments tells the consumers that have outlived one.
void handle(const Context& context, OffsetForLeaderEpochRequest request, Call call) {
    const broker::BrokerId self = context.broker.cluster().self;
    OffsetForLeaderEpochResponse response;
    for (const EpochTopic& asked : request.topics) {
        EpochTopicResponse& topic = response.topics.emplace_back();
        topic.name = asked.name;
        const bool may_see = call.asker.may(Operation::kDescribe, Resource::kTopic, asked.name);
        for (const EpochPartition& part : asked.partitions) {
            EpochEndOffset& end = topic.partitions.emplace_back();
            end.index = part.index;
            if (!may_see) {
                end.error = ErrorCode::kTopicAuthorizationFailed;
                continue;
            }
            const broker::Partition* partition = context.broker.find(asked.name, part.index);
            if (partition == nullptr) {
                end.error = ErrorCode::kUnknownTopicOrPartition;
                continue;
            }
            const broker::PartitionInfo info = partition->info();
            end.error = leader_error(info, self, part.current_leader_epoch);
            const bool is_known = info.client_epoch < 0 || part.leader_epoch <= info.client_epoch;
            if (end.error != ErrorCode::kNone || !is_known || part.leader_epoch < 0) continue;
            end.leader_epoch = part.leader_epoch;
            end.end_offset =
                number(part.leader_epoch < info.local_start_epoch ? info.local_start_offset
                                                                  : info.high_watermark);
        }
    }
    call.answer(response);
}

namespace {

struct DeletedPlace {
    std::shared_ptr<WaitingAnswer<DeleteRecordsResponse>> answer;
    std::size_t topic;
    std::size_t partition;

    DeleteRecordsPartitionResponse& part() const {
        return answer->response.topics[topic].partitions[partition];
    }
};

// Up to `keep`; -1: all that was acknowledged, which in a cluster others may know sooner than the
// leader's own disk.
void delete_before(broker::Partition& partition, std::int64_t keep, const DeletedPlace& place) {
    partition.end_offset([kept = partition.shared_from_this(), keep,
                          place](const Result<Offset>& end) {
        if (!end) {
            place.part().error = read_error(end.error());
            return;
        }
        const Offset first = keep == -1 ? *end : Offset{static_cast<std::uint64_t>(keep)};
        kept->delete_records(first, [kept, place](const Status& status) {
            const bool is_compacted = !status && status.error().code == Errc::kUnsupported;
            place.part().error = is_compacted ? ErrorCode::kPolicyViolation : read_error(status);
            if (status) place.part().low_watermark = number(kept->info().log_start_offset);
        });
    });
}

}  // namespace

void handle(const Context& context, DeleteRecordsRequest request, Call call) {
    auto answer = make_waiting_answer<DeleteRecordsResponse>(std::move(call));
    answer->response.topics.resize(request.topics.size());
    for (std::size_t t = 0; t < request.topics.size(); ++t) {
        const DeleteRecordsTopic& asked = request.topics[t];
        answer->response.topics[t].name = asked.name;
        answer->response.topics[t].partitions.resize(asked.partitions.size());
        const bool may_delete =
            answer->asker().may(Operation::kDelete, Resource::kTopic, asked.name);
        for (std::size_t p = 0; p < asked.partitions.size(); ++p) {
            DeleteRecordsPartitionResponse& part = answer->response.topics[t].partitions[p];
            part.index = asked.partitions[p].index;
            if (!may_delete) {
                part.error = ErrorCode::kTopicAuthorizationFailed;
                continue;
            }
            broker::Partition* partition = context.broker.find(asked.name, part.index);
            if (partition == nullptr) {
                part.error = ErrorCode::kUnknownTopicOrPartition;
                continue;
            }
            const std::int64_t keep = asked.partitions[p].offset;
            if (keep < -1) {
                part.error = ErrorCode::kOffsetOutOfRange;
                continue;
            }
            part.error = ErrorCode::kRequestTimedOut;  // Should nobody ever say.
            delete_before(*partition, keep, {answer, t, p});
        }
    }
}

}  // namespace walrus::node::kafka
