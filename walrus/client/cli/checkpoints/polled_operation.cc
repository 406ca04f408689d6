#include "walrus/client/cli/checkpoints/polled_operation.h"

#include <algorithm>

#include "walrus/base/clock.h"
#include "walrus/http/url.h"

namespace walrus::client {
namespace {

// The broker holds each poll back for a moment, so this loop needs no pause.
Result<Json> poll_operation(const Context& context, Result<HttpAnswer> response,
                            std::string_view activity) {
    constexpr std::uint64_t kShortestWaitMs = 60'000;
    const std::uint64_t wait_ms = std::max<std::uint64_t>(context.timeout_ms, kShortestWaitMs);
    std::uint64_t progress_ns = system_clock().monotonic_ns();
    for (std::uint64_t previous = 0; !interrupted();) {
        if (!response) return response.error();
        Json json = Json::parse(response->body, nullptr, false);
        if (response->status != 200 || !json.contains("operation"))
            return response_error(*response);
        if (json["state"] == "done") return std::move(json["result"]);
        if (json["state"] != "running")
            return response_error({json.value("error_status", 0), response->body, ""});
        const auto done = json.value("done", std::uint64_t{0});
        const auto total = json.value("total", std::uint64_t{0});
        if (context.progress)
            fmt::print(stderr, "\r{}{}\x1b[K", activity,
                       total == 0 ? "" : fmt::format(": {}%", 100 * done / total));
        const std::uint64_t now_ns = system_clock().monotonic_ns();
        if (std::exchange(previous, done) != done) progress_ns = now_ns;
        if (now_ns >= progress_ns + wait_ms * 1'000'000)
            return Error{Errc::kTimeout,
                         fmt::format("{} has made no progress for {} s; run `walrus-cli doctor`, "
                                     "or increase --timeout",
                                     activity, wait_ms / 1000)};
        response = context.get("/v1/operations/" + http::uri_encode(field_text(json, "operation")));
        // A lost operation says nothing about the existence of its topic or checkpoint.
        if (response && response->status == 404)
            return Error{Errc::kClosed, response_error(*response).message};
    }
    return Error{Errc::kClosed, "interrupted"};
}

}  // namespace

Result<Json> await_operation(const Context& context, Result<HttpAnswer> started,
                             std::string_view activity) {
    Result<Json> result = poll_operation(context, std::move(started), activity);
    if (context.progress) fmt::print(stderr, "\r\x1b[K");
    return result;
}

ExitCode fail_operation(const Context& context, const Error& error) {
    if (interrupted()) return ExitCode::kInterrupted;
    // The general advice is about reaching a broker, and would mislead if the bucket has failed.
    Context reporting = context;
    reporting.quiet |= !error.message.starts_with("cannot connect to");
    return reporting.fail(error);
}

std::string mebibytes_text(const Json& json, const char* field) {
    return fmt::format("{:.1f} MiB", json.value(field, 0.0) / (1 << 20));
}

std::string age_text(std::uint64_t time_ms) {
    const std::uint64_t seconds = (std::max(system_clock().wall_ms(), time_ms) - time_ms) / 1000;
    const std::uint64_t minutes = seconds / 60;
    const std::uint64_t hours = minutes / 60;
    if (minutes < 2) return fmt::format("{} s", seconds);
    if (hours < 2) return fmt::format("{} min", minutes);
    return hours < 48 ? fmt::format("{} h", hours) : fmt::format("{} d", hours / 24);
}

}  // namespace walrus::client
