#include "walrus/simulator/broker/pipeline_workload.h"

#include "walrus/simulator/broker/partition_writer.h"

namespace walrus::broker_sim {
namespace {

constexpr const char* kPipelineTopic = "pipeline";
constexpr std::uint64_t kNetworkWatchMs = 20;

}  // namespace

PipelineWorkload::PipelineWorkload(BrokerCluster& cluster)
    : cluster_(cluster), context_(cluster.context()) {
    const std::string segment_records = std::to_string(context_.between(8, 24));
    cluster.create_topic({kPipelineTopic, 1, 0, {{"walrus.segment.records", segment_records}}});
    for (int i = 0; i < 2; ++i)
        send(producers_.emplace_back(Producer{{cluster, {kPipelineTopic, 0}}}), 0);
    watch_network();
}

void PipelineWorkload::send(Producer& producer, std::uint64_t burst) {
    if (!is_running_) return;
    const std::string batch = encode_batch({{}}, context_.wall_ms());
    ++in_flight_;
    producer.leader.send(
        produce_request(cluster_, {kPipelineTopic, 0}, batch), {3},
        [this, &producer, sent_ms = context_.now_ms()](ErrorCode error, const auto& response) {
            --in_flight_;
            if (error == ErrorCode::kNone)
                check_order(producer, response.topics.at(0).partitions.at(0).base_offset, sent_ms);
            else if (!producer.leader.should_retry(error))
                context_.fail("batch-rejected", "a pipelined batch got {}",
                              wire::error_name(error));
        });
    const std::uint64_t next_burst = burst > 0 ? burst - 1 : context_.between(5, 40);
    context_.after_ms(burst > 0 ? context_.between(0, 3) : context_.between(300, 1'500),
                      [this, &producer, next_burst] { send(producer, next_burst); });
}

void PipelineWorkload::check_order(Producer& producer, std::int64_t offset, std::uint64_t sent_ms) {
    if (producer.sent_ms >= ordered_from_ms_ && !cluster_.network().has_bad_weather()) {
        context_.count("pipelined batches compared");
        if (offset <= producer.offset)
            context_.fail("record-order",
                          "a pipelined batch has offset {}, but its predecessor has offset {}",
                          offset, producer.offset);
    }
    producer.offset = offset;
    producer.sent_ms = sent_ms;
}

void PipelineWorkload::watch_network() {
    if (cluster_.network().has_bad_weather())
        ordered_from_ms_ = context_.now_ms() + kNetworkWatchMs;
    if (is_running_) context_.after_ms(kNetworkWatchMs, [this] { watch_network(); });
}

std::string PipelineWorkload::finish() {
    is_running_ = false;
    return in_flight_ == 0 ? "" : "a pipelined batch has no response";
}

}  // namespace walrus::broker_sim
