#include "walrus/client/cli/stalled_fetches.h"

#include <algorithm>
#include <tuple>

#include "walrus/base/clock.h"
#include "walrus/client/backup/fetch_pacer.h"
#include "walrus/client/cli/print.h"
#include "walrus/http/url.h"

namespace walrus::client {
namespace {

// The broker repeats a failed download after a second, and only then reports its error again.
constexpr std::int32_t kStalledFetchWaitMs = 1'500;
constexpr std::uint32_t kStalledFetchTimeoutMs = 3'000;

}  // namespace

Status StalledFetches::check(const std::string& statistics) {
    if (statistics.empty()) return {};
    update(statistics);
    const auto next = std::ranges::min_element(positions_, {}, [](const auto& entry) {
        const Position& each = entry.second;
        return std::tuple(!each.is_stalled, each.failing_since_ns == 0, each.examined_ns);
    });
    if (next == positions_.end() || !next->second.is_stalled) return {};
    auto& [partition, position] = *next;
    position.examined_ns = system_clock().monotonic_ns();
    if (!has_storage_error(partition, position.offset)) return {};
    const std::string cause = cause_of_failure(partition, position.offset);
    // ExtentCache::fail() in the broker writes this text.
    if (cause.find("cannot be read, because the object") != std::string::npos)
        return Error{Errc::kCorruption, cause};
    const std::string message = fmt::format(
        "cannot read offset {} of partition {} of topic {} (KAFKA_STORAGE_ERROR): {}",
        position.offset, partition, topic_,
        !cause.empty() ? cause
                       : "an object or a replica is missing or corrupt, or the storage is "
                         "unavailable; the leader's server log has the cause");
    if (position.failing_since_ns == 0) {
        position.failing_since_ns = position.examined_ns;
        context_.note(fmt::format("walrus-cli: {}; retrying", message));
    }
    const std::uint64_t failing_ms = (position.examined_ns - position.failing_since_ns) / 1'000'000;
    return failing_ms < context_.timeout_ms ? Status() : Error{Errc::kIo, message};
}

void StalledFetches::update(const std::string& statistics) {
    // An ordered document would search its partitions linearly.
    nlohmann::json document = nlohmann::json::parse(statistics, nullptr, false);
    if (!document.is_object()) return;
    const std::map<std::int32_t, Position> previous = std::exchange(positions_, {});
    for (nlohmann::json& each : document["topics"][topic_]["partitions"]) {
        const auto offset = each.value("next_offset", std::int64_t{-1});
        if (each["fetch_state"] != "active" || each["fetchq_cnt"] != 0 || offset < 0 ||
            each["eof_offset"] == offset || each["ls_offset"] == offset)
            continue;
        const std::int32_t partition = each.value("partition", 0);
        const auto found = previous.find(partition);
        const bool is_stalled = found != previous.end() && found->second.offset == offset;
        positions_[partition] = is_stalled ? found->second : Position{offset};
        positions_[partition].is_stalled = is_stalled;
    }
}

// The consumer itself reports a broker that is unreachable.
bool StalledFetches::has_storage_error(std::int32_t partition, std::int64_t offset) {
    if (nodes_ == nullptr) {
        Result<KafkaOptions> options = context_.kafka_options();
        if (!options) return false;
        options->timeout_ms = kStalledFetchTimeoutMs;
        auto nodes = KafkaNodes::open(*std::move(options));
        if (!nodes) return false;
        nodes_ = *std::move(nodes);
    }
    using protocol::kafka::ErrorCode;
    const protocol::kafka::FetchRequest request{
        .max_wait_ms = kStalledFetchWaitMs,
        .min_bytes = 1,
        .max_bytes = 1,
        .topics = {{.name = topic_,
                    .partitions = {{.index = partition, .fetch_offset = offset, .max_bytes = 1}}}}};
    const Result<KafkaLink*> link = nodes_->leader(topic_, partition);
    const auto response = link ? backup::FetchPacer(0).fetch(**link, request) : link.error();
    const bool has_partition =
        response && !response->topics.empty() && !response->topics[0].partitions.empty();
    const ErrorCode code =
        has_partition ? response->topics[0].partitions[0].error : ErrorCode::kLeaderNotAvailable;
    if (code == ErrorCode::kKafkaStorageError) return true;
    if (code != ErrorCode::kNone) nodes_.reset();  // The leader may have changed.
    return false;
}

std::string StalledFetches::cause_of_failure(std::int32_t partition, std::int64_t offset) const {
    Context brief = context_;
    brief.timeout_ms = kStalledFetchTimeoutMs;
    const auto response =
        brief.get(fmt::format("/v1/topics/{}/messages?partition={}&offset={}&limit=1",
                              http::uri_encode(topic_), partition, offset));
    return response && response->status == 500 ? response_error(*response).message : "";
}

}  // namespace walrus::client
