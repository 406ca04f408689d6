#include "harness/runner/job.h"

#include <fmt/format.h>

#include "harness/report/result_json.h"
#include "harness/scenario/json_keys.h"
#include "harness/scenario/scenario_json.h"
#include "harness/worker/stream_json.h"

namespace walrus::harness {

Settings scenario_settings(const Job& job) {
    return merged_settings(job.system.settings, job.row.settings);
}

std::string turn_line(const Turn& turn) {
    return fmt::format("turn {}\n", turn.duration_ns);
}

WALRUS_JSON_KEYS(ProofOrder) {
    io("text", v.text);
    io("path", v.path);
    io("overrides", v.overrides);
    io("crash_points", v.crash_points);
    io("seed", v.seed);
    io("history", v.history);
    io("logs", v.logs);
    io("needs_plain_disk", v.needs_plain_disk);
}

WALRUS_JSON_KEYS(Workers) {
    io("addresses", v.addresses);
    io("token", v.token);
}

WALRUS_JSON_KEYS(NodePlace) {
    io("command_prefix", v.command_prefix);
    io("host", v.host);
    io("data", v.data);
}

WALRUS_JSON_KEYS(Job) {
    io("kind", v.kind);
    io("directory", v.directory);
    io("system", v.system);
    io("attachment", v.attachment);
    io("row", v.row);
    io("warm_up_rows", v.warm_up_rows);
    io("seed", v.seed);
    io("run_id", v.run_id);
    io("recorder", v.recorder);
    io("slower_percent", v.slower_percent);
    io("journal", v.journal);
    io("plain_reads_first", v.plain_reads_first);
    io("duration_ns", v.duration_ns);
    io("proof", v.proof);
    io("workers", v.workers);
    io.later("hosts_file", v.hosts_file, !v.hosts_file.empty());
    io.later("places", v.places, !v.places.empty());
    io("streams", v.streams);
}

WALRUS_JSON_KEYS(Answer) {
    io("error", v.error);
    io("write", v.write);
    io("read", v.read);
    io("journal", v.journal);
    io("read_back", v.read_back);
    io("floor", v.floor);
    io("streams", v.streams);
    io("topic", v.topic);
    io("unverifiable", v.unverifiable);
    io("warnings", v.warnings);
    io("attachment", v.attachment);
}

}  // namespace walrus::harness
