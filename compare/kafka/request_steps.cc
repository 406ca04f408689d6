#include "compare/kafka/request_steps.h"

#include <fmt/format.h>

#include <nlohmann/json.hpp>

namespace walrus::compare {

Result<std::vector<std::string>> ask_traces(const std::vector<AdminEndpoint>& admins, bool stops) {
    constexpr std::uint64_t kTraceTimeoutMs = 5'000;
    std::vector<std::string> traces;
    for (const AdminEndpoint& admin : admins) {
        auto answer =
            admin_get(admin, stops ? "/v1/trace?limit=200&stop=1" : "/v1/trace", kTraceTimeoutMs);
        if (!answer && is_admin_rejection(answer.error())) return answer.error();
        if (answer && answer->is_ok()) traces.push_back(std::move(answer->body));
    }
    return traces;
}

std::string step_shares(const std::vector<std::string>& traces) {
    double staged = 0, stored = 0, committed = 0, answered = 0;  // Sums of times since receipt.
    int count = 0;
    for (const std::string& text : traces) {
        auto trace = nlohmann::json::parse(text, nullptr, false);
        if (!trace.is_object()) continue;
        for (auto& batch : trace["batches"]) {
            if (!batch.is_object() || !batch["staged_us"].is_number()) continue;
            const double on_quorum = batch.value("committed_us", 0.0);
            // A leader whose own disk is the slowest is not waited for.
            const auto& here = batch["durable_us"][trace["node_id"].dump()];
            staged += batch.value("staged_us", 0.0);
            stored += here.is_number() ? std::min(here.get<double>(), on_quorum) : on_quorum;
            committed += on_quorum;
            answered += batch.value("answered_us", 0.0);
            ++count;
        }
    }
    if (answered <= 0) return {};
    const auto share = [&](double us) { return 100 * us / answered; };
    return fmt::format(
        "the last {} batches spent a mean of {:.0f} us in the broker: {:.0f} % until staged, "
        "{:.0f} % until stored by the leader, {:.0f} % until on a quorum, {:.0f} % until the "
        "response",
        count, answered / count, share(staged), share(stored - staged), share(committed - stored),
        share(answered - committed));
}

}  // namespace walrus::compare
