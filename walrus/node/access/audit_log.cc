#include "walrus/node/access/audit_log.h"

#include <utility>
#include <vector>

#include "walrus/base/log_fields.h"
#include "walrus/node/access/rules.h"

namespace walrus::node {
namespace {

// Longer fields are cut off, and end in "...".
constexpr std::size_t kMaxAuditNameBytes = 1'100;
constexpr std::size_t kMaxAuditValueBytes = 8 << 10;

struct AuditKindText {
    std::string_view name;
    std::string_view message;
    LogLevel level;
};

// The order is that of AuditEvent::Kind.
constexpr std::array kAuditKinds = {
    AuditKindText{"change_rejected", "audit: rejected an administrative change", LogLevel::kInfo},
    AuditKindText{"denied", "audit: denied a request", LogLevel::kWarn},
    AuditKindText{"authentication_failed", "audit: authentication failed", LogLevel::kWarn},
    AuditKindText{"change", "audit: administrative change", LogLevel::kInfo}};

std::string shortened(const std::string& text, std::size_t size_bytes = kMaxAuditNameBytes) {
    return text.size() <= size_bytes ? text : text.substr(0, size_bytes) + "...";
}

}  // namespace

AuditEvent topic_creation_event(std::string operation, std::string_view topic,
                                const Status& status) {
    AuditEvent event{.operation = std::move(operation),
                     .object = resource_text(Resource::kTopic, topic)};
    if (status) return event;
    const bool may_take_effect = status.error().code == Errc::kTimeout;
    if (!may_take_effect) event.kind = AuditEvent::Kind::kChangeRejected;
    event.result = may_take_effect ? "timed out" : "rejected";
    event.reason = status.error().message;
    return event;
}

void AuditLog::record(const AuditClient& client, const AuditEvent& event) {
    if (event.kind != AuditEvent::Kind::kChange && !admit(client, event)) return;
    const AuditKindText& kind = kAuditKinds.at(static_cast<std::size_t>(event.kind));
    const std::array<std::pair<std::string_view, std::string>, 10> values = {{
        {"listener", client.listener},
        {"principal", shortened(client.principal)},
        {"address", client.address},
        {"client_id", shortened(client.client_id)},
        {"operation", shortened(event.operation)},
        {"object", shortened(event.object)},
        {"old", shortened(event.old_value, kMaxAuditValueBytes)},
        {"new", shortened(event.new_value, kMaxAuditValueBytes)},
        {"result", event.result},
        {"reason", shortened(event.reason)},
    }};
    std::vector<LogField> fields = {{"audit", kind.name}};
    for (const auto& [name, value] : values)
        if (!value.empty()) fields.push_back({name, value});
    log(kind.level, kind.message, fields);
}

// The client id is left out, because many clients number theirs.
bool AuditLog::admit(const AuditClient& client, const AuditEvent& event) {
    std::size_t hash = 0;
    for (const std::string* part : {&client.listener, &client.principal, &event.operation,
                                    &event.object, &event.result, &event.reason})
        hash = hash * 31 + std::hash<std::string>()(*part);
    const std::scoped_lock lock(mutex_);
    Period& period = periods_.at(static_cast<std::size_t>(event.kind));
    if (period.lines < kMaxAuditLines) {
        std::set<std::size_t>& logged = period.logged[client.address];
        if (logged.size() < kMaxAuditLinesPerAddress && logged.insert(hash).second) {
            ++period.lines;
            return true;
        }
    }
    ++period.omitted;
    return false;
}

void AuditLog::tick(std::uint64_t now_ms) {
    const std::scoped_lock lock(mutex_);
    if (now_ms < period_end_ms_) return;
    period_end_ms_ = now_ms + kPeriodMs;
    for (std::size_t i = 0; i < periods_.size(); ++i) {
        const std::uint64_t omitted = std::exchange(periods_.at(i), {}).omitted;
        if (omitted == 0) continue;
        const std::string count = std::to_string(omitted);
        const AuditKindText& kind = kAuditKinds.at(i);
        const std::array<LogField, 3> fields = {
            {{"audit", "omitted"}, {"kind", kind.name}, {"count", count}}};
        log(kind.level, "audit: the rate limit omitted events in the last minute", fields);
    }
}

}  // namespace walrus::node
