#include "walrus/node/admin/admin_audit.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "walrus/broker/topics/topic_config_table.h"
#include "walrus/node/admin/admin_access.h"
#include "walrus/protocol/access_book.h"

namespace walrus::node {
namespace {

// Other parameters are left out.  They may be a misplaced token, or a body with credentials.
bool is_audited_parameter(std::string_view name) {
    constexpr std::array<std::string_view, 8> kNames = {
        "as", "brokers", "checkpoint", "partition", "rate_bytes", "reason", "to", "with_groups"};
    constexpr std::string_view kConfig = "config.";
    return std::ranges::find(kNames, name) != kNames.end() ||
           (name.starts_with(kConfig) &&
            broker::find_config_rule(name.substr(kConfig.size())) != nullptr);
}

std::string audited_object(const HttpRequest& request) {
    if (request.wildcards.empty()) return resource_text(Resource::kCluster, "");
    const std::string& name = request.wildcards.front();
    if (request.path.starts_with("/v1/topics/")) return resource_text(Resource::kTopic, name);
    return (request.path.starts_with("/v1/nodes/") ? "broker " : "checkpoint ") + name;
}

std::string imported_entries(const std::string& body) {
    const auto book = protocol::AccessBook::decode(body);
    if (!book) return {};
    std::string text = fmt::format("acls={} quotas={}", book->acls.size(), book->quotas.size());
    for (const auto& user : book->users) text += " user=" + user.first;
    return text;
}

std::string audited_parameters(const HttpRequest& request) {
    std::string text;
    for (const auto& [name, value] : request.params)
        if (is_audited_parameter(name))
            text += fmt::format("{}{}={}", text.empty() ? "" : " ", name, value);
    return text;
}

}  // namespace

AuditEvent rejection_event(const HttpRequest& request, int status) {
    AuditEvent event{.kind = AuditEvent::Kind::kDenied,
                     .operation = fmt::format("{} {}", request.method, request.path),
                     .result = fmt::format("HTTP {}", status)};
    if (status != 401) {
        event.reason = "the Host or Origin header, or admin_tls_only, forbids the request";
    } else if (request.header("Authorization").empty()) {
        event.reason = "the request has no token and no sufficient certificate";
    } else {
        event.kind = AuditEvent::Kind::kAuthenticationFailed;
        event.reason = "the token is wrong";
    }
    return event;
}

// After a 5xx status, the operation may still take effect.
std::optional<AuditEvent> change_event(const HttpRequest& request, int status) {
    if (request.method != "POST" || request.path.ends_with("/unclean-seal-preview"))
        return std::nullopt;
    return AuditEvent{
        .kind = status / 100 == 4 ? AuditEvent::Kind::kChangeRejected : AuditEvent::Kind::kChange,
        .operation = "POST " + request.path,
        .object = audited_object(request),
        .new_value = request.path == kAccessPath ? imported_entries(request.body)
                                                 : audited_parameters(request),
        .result = status == 200 ? "ok" : fmt::format("HTTP {}", status)};
}

}  // namespace walrus::node
