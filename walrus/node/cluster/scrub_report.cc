#include "walrus/node/cluster/scrub_report.h"

#include <fmt/format.h>

#include "walrus/node/admin/admin_json.h"

namespace walrus::node {

Result<std::string> scrub_document(std::string_view encoded_status) {
    const auto status = member::decode_scrub_status(encoded_status);
    if (!status) return status.error();
    return json_document({{"boot_id", fmt::format("{:016x}", status->boot)},
                          {"running", status->is_running},
                          {"last_completed_ms", status->completed_ms},
                          {"checked_replicas", status->pass.replicas},
                          {"read_bytes", status->pass.read_bytes},
                          {"corrupt_replicas", status->pass.corrupt_replicas},
                          {"unrepaired_replicas", status->unrepaired_replicas},
                          {"unrepaired_bytes", status->unrepaired_bytes}});
}

void add_scrub_metrics(Exposition& out, const member::ScrubStatus& status) {
    out.one("walrus_scrub_running", kGauge,
            "1 while a scrub pass is running on this broker, otherwise 0.",
            status.is_running ? 1 : 0);
    out.one("walrus_scrub_read_bytes_total", kCounter,
            "Bytes that the scrubber has read from this broker's disks.", status.total.read_bytes);
    out.one("walrus_scrub_checked_replicas_total", kCounter,
            "Number of segment replicas that the scrubber has checked on this broker.",
            status.total.replicas);
    out.one("walrus_scrub_corrupt_replicas_total", kCounter,
            "Number of times that the scrubber has found a corrupt segment replica on this broker.",
            status.total.corrupt_replicas);
    out.one("walrus_scrub_last_completed_timestamp_seconds", kGauge,
            "Unix time at which this broker last completed a scrub pass, or 0 if it never has.",
            status.completed_ms / 1000);
}

}  // namespace walrus::node
