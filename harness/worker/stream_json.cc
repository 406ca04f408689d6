#include "harness/worker/stream_json.h"

#include "harness/report/result_json.h"
#include "harness/scenario/json_keys.h"
#include "harness/scenario/scenario_json.h"

namespace walrus::harness {

using nlohmann::json;

void to_json(json& document, const WriterJournal& journal) {
    json exceptions = json::array();
    for (const Exception& e : journal.exceptions) {
        exceptions.push_back({e.begin, e.end, static_cast<int>(e.outcome)});
    }
    document = {{"sent", journal.sent}, {"exceptions", exceptions}};
}

void from_json(const json& document, WriterJournal& journal) {
    document.at("sent").get_to(journal.sent);
    for (const json& e : document.at("exceptions")) {
        journal.exceptions.push_back({.begin = e.at(0),
                                      .end = e.at(1),
                                      .outcome = static_cast<Outcome>(e.at(2).get<int>())});
    }
}

WALRUS_JSON_KEYS(TopicFacts) {
    io("partitions", v.partitions);
    io("replication", v.replication);
    io("durability", v.durability);
}

WALRUS_JSON_KEYS(TopicSet) {
    io("names", v.names);
    io("partitions", v.partitions);
    io("start_offsets", v.start_offsets);
    io("groups", v.groups);
    io("existing", v.existing);
    io("compacted", v.compacted);
    io("has_retention", v.has_retention);
    io.later("transactional", v.transactional);
    io.later("name_prefix", v.name_prefix);
}

WALRUS_JSON_KEYS(ConsumedRange) {
    io("subscription", v.subscription);
    io("partition", v.partition);
    io("begin", v.begin);
    io("end", v.end);
    io.later("gaps", v.gaps, v.gaps > 0);
}

WALRUS_JSON_KEYS(StreamEvidence) {
    io("topics", v.topics);
    io("journal", v.journal);
    io("consumed", v.consumed);
}

WALRUS_JSON_KEYS(GeneratorPlan) {
    io("workload", v.workload);
    io("topics", v.topics);
    io("seed", v.seed);
    io("run_id", v.run_id);
    io("index", v.index);
    io("count", v.count);
    io("late_after_ns", v.late_after_ns);
    io("slower_percent", v.slower_percent);
    io("starts_paused", v.starts_paused);
}

WALRUS_JSON_KEYS(Window) {
    io("begin_ns", v.begin_ns);
    io("end_ns", v.end_ns);
    io("interval_ns", v.interval_ns);
}

WALRUS_JSON_KEYS(StreamPhase) {
    io("number", v.number);
    io("start_ns", v.start_ns);
    io("window", v.window);
    io("produces", v.produces);
    io("consumes", v.consumes);
    io("rate_per_s", v.rate_per_s);
    io("max_bytes", v.max_bytes);
    io.later("outstanding", v.outstanding);
}

WALRUS_JSON_KEYS(GeneratorStatus) {
    io("acknowledged", v.acknowledged);
    io("acknowledged_bytes", v.acknowledged_bytes);
    io("consumed", v.consumed);
    io("consumed_bytes", v.consumed_bytes);
    io("last_consumed_ns", v.last_consumed_ns);
    io("busy_producers", v.busy_producers);
    io("assigned_consumers", v.assigned_consumers);
    io("assigned_partitions", v.assigned_partitions);
    io("error", v.error);
    io.later("client_errors", v.client_errors);
    io.later("first_client_error", v.first_client_error);
}

WALRUS_JSON_KEYS(GeneratorPositions) {
    io("acknowledged", v.acknowledged);
    io("consumed", v.consumed);
}

WALRUS_JSON_KEYS(PhaseTally) {
    io("produce_ns", v.produce_ns);
    io("delay_ns", v.delay_ns);
    io("service_ns", v.service_ns);
    io.later("after_window_ns", v.after_window_ns);
    io("bytes", v.bytes);
    io("acknowledged_before", v.acknowledged_before);
    io("acknowledged_after", v.acknowledged_after);
    io("late_sends", v.late_sends);
    io("unsent", v.unsent);
    io("send_lag_ns", v.send_lag_ns);
    io("last_acknowledged_ns", v.last_acknowledged_ns);
    io("end_to_end_ns", v.end_to_end_ns);
    io("consumed", v.consumed);
    io("consumed_bytes", v.consumed_bytes);
    io("rebalances", v.rebalances);
    io("redelivered", v.redelivered);
    io("clients", v.clients);
}

WALRUS_JSON_KEYS(GeneratorRecord) {
    io("journal", v.journal);
    io("consumed", v.consumed);
}

}  // namespace walrus::harness
