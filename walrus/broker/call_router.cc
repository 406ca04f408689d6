#include "walrus/broker/call_router.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "walrus/broker/groups/logs/group_calls.h"
#include "walrus/broker/partition/end_reader.h"
#include "walrus/broker/remote/remote_storage.h"
#include "walrus/broker/share/state_service.h"
#include "walrus/broker/transactions/implicit_adds.h"
#include "walrus/broker/transactions/logs/transaction_calls.h"
#include "walrus/broker/transactions/markers.h"
#include "walrus/records/batch_check.h"

namespace walrus::broker {
namespace {

constexpr std::uint64_t kMaxCallReadBytes = 16 << 20;

AppendDone answered_by(const CallRouter::Respond& done) {
    return [done](const AppendResult& result) {
        const auto error = result.status ? std::nullopt : std::optional(result.status.error());
        done(encode_answer(AppendAnswer{result.outcome, error, result.base_offset}));
    };
}

}  // namespace

void CallRouter::route(std::string_view request, const Respond& done) {
    const Result<Call> call = decode_call(request);
    // The kind of the request is unknown, so the error goes into the response of an append.
    if (!call) return done(encode_answer(AppendAnswer{.error = call.error()}));
    std::visit(
        [&](const auto& body) {
            if constexpr (requires { serve(core_, body, done); })
                serve(core_, body, done);
            else
                answer(body, done);
        },
        *call);
}

void CallRouter::answer(const AppendCall& call, const Respond& done) {
    const auto fail = [&](Error error) {
        done(encode_answer(AppendAnswer{.error = std::move(error)}));
    };
    ClusterPartitionView* partition = find_partition_(call.topic);
    // The caller may have newer metadata, and will try again.
    if (partition == nullptr)
        return fail({Errc::kNotLeader, "append: the topic is not known here"});
    const auto checked =
        records::check_batch(as_bytes(call.batch.data.text()),
                             core_.max_batch_bytes(core_.topic(call.topic)), records::Gaps::kTaken);
    if (!checked) return fail(checked.error());
    if (checked->records != call.batch.records)
        return fail({Errc::kInvalidArgument, "append: the batch has another number of records"});
    partition->append(call.batch, answered_by(done));
}

void CallRouter::answer(const MarkCall& call, const Respond& done) {
    write_marker(find_partition_(call.topic), call, answered_by(done));
}

void CallRouter::answer(const MarkersCall& call, const Respond& done) {
    write_markers(core_, call, done);
}

void CallRouter::answer(const DecidedMarkersCall& call, const Respond& done) {
    write_markers(core_, call, done);
}

void CallRouter::answer(const AddPartitionsCall& call, const Respond& done) {
    core_.implicit_adds->serve(call, answered_by(done));
}

void CallRouter::answer(const HighWatermarksCall& call, const Respond& done) {
    // A call without partitions comes from a LeaderProbe.  Its client will come here next, and must
    // find the topics and the leadership that the other broker has described.
    if (call.partitions.empty())
        return core_.member->read_barrier(
            [this, done, alive = std::weak_ptr(core_.alive)](const Status& caught_up) {
                if (caught_up && !alive.expired() && !core_.is_closed)
                    done(encode_answer(HighWatermarksAnswer()));
            });
    HighWatermarksAnswer led;
    for (const cluster::TopicId id : call.partitions) {
        const ClusterPartitionView* const partition = find_partition_(id);
        if (partition != nullptr && partition->is_led_here())
            led.offsets[id] = partition->readable_offsets().high_watermark;
    }
    done(encode_answer(led));
}

void CallRouter::answer(const QuorumCall&, const Respond& done) {
    QuorumAnswer progress;
    progress.replicated = core_.cluster_member->metadata_facts().replicated;
    done(encode_answer(progress));
}

void CallRouter::answer(const PartitionEndsCall& call, const Respond& done) {
    serve_partition_ends(core_, find_partition_, call,
                         [done](const PartitionEndsAnswer& ends) { done(encode_answer(ends)); });
}

void CallRouter::answer(const ShareStatesCall& call, const Respond& done) {
    serve_share_states(core_, call, done);
}

void CallRouter::answer(const TrafficCall& call, const Respond& done) {
    serve_traffic_(call.query, [done](std::string report) {
        done(encode_answer(TrafficAnswer{std::move(report)}));
    });
}

void CallRouter::answer(const CutCall& call, const Respond& done) {
    if (core_.remote_storage != nullptr) return core_.remote_storage->serve(call, done);
    done(encode_answer(CutAnswer{
        .error = Error{Errc::kInvalidArgument,
                       fmt::format("broker {} was started without object_store", core_.self())}}));
}

void CallRouter::answer(const UploadCall& call, const Respond& done) {
    if (core_.remote_storage != nullptr) core_.remote_storage->serve(call);
    done(encode_answer(CutAnswer()));
}

void CallRouter::answer(const GetCall& call, const Respond& done) {
    records_.get_here(call.topic, [done](Result<std::optional<std::string>> record) {
        GetAnswer answer;
        if (record)
            answer.value = *std::move(record);
        else
            answer.error = record.error();
        done(encode_answer(answer));
    });
}

void CallRouter::answer(const ReadCall& call, const Respond& done) {
    core_.member->read(call.topic, call.from, std::min(call.max_bytes, kMaxCallReadBytes),
                       [done](Result<std::vector<member::ReadBatch>> batches) {
                           ReadAnswer answer;
                           if (batches)
                               answer.batches = *std::move(batches);
                           else
                               answer.error = batches.error();
                           done(encode_answer(answer));
                       });
}

}  // namespace walrus::broker
