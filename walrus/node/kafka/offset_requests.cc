// ListOffsets, OffsetForLeaderEpoch and DeleteRecords: where a partition begins and ends.
#include <algorithm>

#include "walrus/base/defect.h"
#include "walrus/broker/partition/epoch_search.h"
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
};

struct ListedOffset {
    std::optional<broker::TimedOffset> found = {};  // It is empty if there is no such record.
    std::int32_t leader_epoch = broker::kNoClientEpoch;
};
using ListedCallback = std::function<void(Result<ListedOffset>)>;

// Reports an offset with the epoch of its record.  Tools commit this epoch with the offset, and
// some consumers then commit no record whose epoch is lower.  It runs on the partition's loop.
void report_with_epoch(broker::Partition& partition, const broker::TimedOffset& found,
                       ListedCallback done) {
    partition.leader_epoch_at(found.offset, [found, done = std::move(done)](std::int32_t epoch) {
        done(ListedOffset{found, epoch});
    });
}

// Finds the first record at or after a time, or else the record with the latest time.  For the
// latter, it halves the range of times at most 63 times.  It runs on the partition's loop.
struct TimeLookup {
    std::shared_ptr<broker::Partition> partition;
    ListedCallback done;
    bool wants_latest = false;
    Offset limit = Offset{UINT64_MAX};   // No record from here on is found.
    std::int64_t none_from = INT64_MAX;  // No record is as late as this.
    broker::TimedOffset best = {};

    static void look(const std::shared_ptr<TimeLookup>& search, std::int64_t time_ms) {
        search->partition->offset_at(
            time_ms, [search, time_ms](const Result<broker::TimedOffset>& found) {
                if (!found) return search->done(found.error());
                if (found->timestamp_ms && found->offset < search->limit)
                    search->best = *found;
                else
                    search->none_from = time_ms;
                if (!search->best.timestamp_ms) return search->done(ListedOffset());
                const std::int64_t known = *search->best.timestamp_ms;
                if (search->wants_latest && search->none_from - known > 1)
                    return look(search, known + (search->none_from - known) / 2);
                report_with_epoch(*search->partition, search->best, std::move(search->done));
            });
    }
};

void find_time(broker::Partition& partition, std::int64_t time, bool is_committed_only,
               ListedCallback done) {
    const auto search = std::make_shared<TimeLookup>(
        TimeLookup{partition.shared_from_this(), std::move(done), time == kLatestTime});
    const std::int64_t first_ms = search->wants_latest ? 0 : time;
    // The followers may have acknowledged records that the leader cannot read yet.
    auto on_end = [search, first_ms](const Result<Offset>& limit) {
        if (!limit) return search->done(limit.error());
        search->limit = *limit;
        TimeLookup::look(search, first_ms);
    };
    if (is_committed_only) return partition.stable_offset(std::move(on_end));
    if (mutant_on(Defect::kTimeSearchUnconfirmed)) return TimeLookup::look(search, first_ms);
    partition.end_offset(std::move(on_end));
}

// Returns the offset for a special timestamp that the metadata answers, if there is one.
std::optional<Offset> known_offset(const broker::PartitionInfo& info, std::int64_t timestamp) {
    if (timestamp == kEarliest) return info.log_start_offset;
    if (timestamp == kEarliestLocal) return info.local_start_offset;
    if (timestamp == kCompactedEnd) return info.compacted_end;
    if (timestamp == kEarliestPendingUpload) return info.tiered_end;
    if (info.tiered_end > info.log_start_offset) return Offset{info.tiered_end->value - 1};
    return std::nullopt;
}

void list_one(const Context& context, broker::BrokerId self, const std::string& topic,
              const ListOffsetsPartition& asked, const ListedPlace& place) {
    if (place.version < version_of(asked.timestamp))
        return place.refuse(ErrorCode::kUnsupportedVersion);
    if (!place.answer->asker().may(Operation::kDescribe, Resource::kTopic, topic))
        return place.refuse(ErrorCode::kTopicAuthorizationFailed);
    broker::PartitionView* partition = context.broker.find(topic, asked.index);
    if (partition == nullptr) return place.refuse(ErrorCode::kUnknownTopicOrPartition);
    const broker::PartitionInfo info = partition->info();
    const ErrorCode error = leader_error(info, self, asked.current_leader_epoch);
    if (error != ErrorCode::kNone) return place.refuse(error);
    place.refuse(ErrorCode::kRequestTimedOut);  // It stays if a callback is dropped.
    if (asked.timestamp == kLatest) {
        broker::OffsetCallback on_end = [place,
                                         epoch = info.client_epoch](const Result<Offset>& end) {
            if (!end) return place.refuse(read_error(end.error()));
            place.fill(ErrorCode::kNone, number(*end), -1, epoch);
        };
        return partition->call(place.is_committed_only ? &broker::Partition::stable_offset
                                                       : &broker::Partition::end_offset,
                               std::move(on_end));
    }
    ListedCallback on_listed = [place](const Result<ListedOffset>& listed) {
        if (!listed) return place.refuse(read_error(listed.error()));
        if (!listed->found) return place.refuse(ErrorCode::kNone);
        place.fill(ErrorCode::kNone, number(listed->found->offset),
                   listed->found->timestamp_ms.value_or(-1), listed->leader_epoch);
    };
    if (asked.timestamp >= 0 || asked.timestamp == kLatestTime)
        return partition->call(&find_time, std::move(on_listed), asked.timestamp,
                               place.is_committed_only);
    const std::optional<Offset> known = known_offset(info, asked.timestamp);
    if (!known) return place.refuse(ErrorCode::kNone);
    partition->call(&report_with_epoch, std::move(on_listed), broker::TimedOffset{*known});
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

namespace {

struct EpochPlace {
    std::shared_ptr<WaitingAnswer<OffsetForLeaderEpochResponse>> answer;
    std::size_t topic;
    std::size_t partition;

    EpochEndOffset& part() const { return answer->response.topics[topic].partitions[partition]; }
};

// Reports the high watermark as the end of an older epoch, because no record that a client has
// read is taken back.  A restore is the exception.  It skips epochs, so an epoch that may predate
// one ends at the first record that is as far ahead of it.
void find_epoch_end(broker::PartitionView& partition, broker::BrokerId self,
                    const EpochPartition& asked, const EpochPlace& place) {
    const broker::PartitionInfo info = partition.info();
    EpochEndOffset& part = place.part();
    part.error = leader_error(info, self, asked.current_leader_epoch);
    const bool is_known = info.client_epoch < 0 || asked.leader_epoch <= info.client_epoch;
    if (part.error != ErrorCode::kNone || !is_known || asked.leader_epoch < 0) return;
    // A consumer takes an end offset below its position for a truncation, and `info` can lag.
    part.error = ErrorCode::kNotLeaderOrFollower;  // It stays if the callback is dropped.
    broker::OffsetCallback on_end = [place, epoch = asked.leader_epoch](const Result<Offset>& end) {
        place.part().error = end ? ErrorCode::kNone : read_error(end.error());
        if (!end) return;
        place.part().leader_epoch = epoch;
        place.part().end_offset = number(*end);
    };
    if (epoch_error(asked.leader_epoch, info.client_epoch) == ErrorCode::kNone)
        return partition.call(&broker::Partition::end_offset, std::move(on_end));
    partition.call(broker::find_epoch_start, std::move(on_end),
                   asked.leader_epoch + kFencedEpochLag);
}

}  // namespace

void handle(const Context& context, OffsetForLeaderEpochRequest request, Call call) {
    const broker::BrokerId self = context.broker.cluster().self;
    const bool has_cluster_action = (call.asker.operations_on(Resource::kCluster) &
                                     1 << static_cast<int>(Operation::kClusterAction)) != 0;
    auto answer = make_waiting_answer<OffsetForLeaderEpochResponse>(std::move(call));
    answer->response.topics.resize(request.topics.size());
    for (std::size_t t = 0; t < request.topics.size(); ++t) {
        const EpochTopic& asked = request.topics[t];
        answer->response.topics[t].name = asked.name;
        answer->response.topics[t].partitions.resize(asked.partitions.size());
        const bool may_see =
            has_cluster_action ||
            answer->asker().may(Operation::kDescribe, Resource::kTopic, asked.name);
        for (std::size_t p = 0; p < asked.partitions.size(); ++p) {
            const EpochPlace place{answer, t, p};
            place.part().index = asked.partitions[p].index;
            if (!may_see)
                place.part().error = ErrorCode::kTopicAuthorizationFailed;
            else if (auto* const partition = context.broker.find(asked.name, place.part().index))
                find_epoch_end(*partition, self, asked.partitions[p], place);
            else
                place.part().error = ErrorCode::kUnknownTopicOrPartition;
        }
    }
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
void delete_before(broker::PartitionView& partition, std::int64_t keep, const DeletedPlace& place) {
    broker::OffsetCallback on_end = [kept = partition.kept(), keep,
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
    };
    partition.call(&broker::Partition::end_offset, std::move(on_end));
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
            broker::PartitionView* partition = context.broker.find(asked.name, part.index);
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
