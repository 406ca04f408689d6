// AuditLog: the one place that records administrative changes, denied requests and failed logins.
//
// Each event is one structured line of the server log.  The format is in
// walrus/docs/security/audit-log.md.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <mutex>
#include <set>
#include <string>
#include <string_view>

#include "walrus/base/result.h"

namespace walrus::node {

// The sender of a request.  Unknown parts are empty.
struct AuditClient {
    std::string listener = {};
    std::string principal = {};
    std::string address = {};
    std::string client_id = {};
};

// No field may contain a password, a token or a key.
struct AuditEvent {
    enum class Kind : std::uint8_t {
        kChangeRejected,  // Nothing has changed.
        kDenied,
        kAuthenticationFailed,
        kChange,  // It has succeeded, or its outcome is unknown.  It is never rate-limited.
    };

    Kind kind = Kind::kChange;
    std::string operation = {};
    std::string object = {};
    std::string old_value = {};
    std::string new_value = {};
    std::string result = "ok";
    std::string reason = {};
};

// Returns the event for a request that has tried to create a topic with the default configs.
AuditEvent topic_creation_event(std::string operation, std::string_view topic,
                                const Status& status);

// Thread-safe.
class AuditLog {
public:
    // In each period, a rate-limited event is logged once.  The two limits apply to each kind, so
    // that one client or one kind of event cannot hide the others.
    static constexpr std::uint64_t kPeriodMs = 60'000;
    static constexpr std::size_t kMaxAuditLinesPerAddress = 100;
    static constexpr std::size_t kMaxAuditLines = 1'000;

    void record(const AuditClient& client, const AuditEvent& event);
    // Starts a new period if the current one is over, and logs how many events it has omitted.
    // Call this regularly.
    void tick(std::uint64_t now_ms);

private:
    // The events of one kind in the current period.
    struct Period {
        std::map<std::string, std::set<std::size_t>> logged;  // Hashes of events, by address.
        std::size_t lines = 0;
        std::uint64_t omitted = 0;
    };

    // Counts a rate-limited event.  Returns true if it must be logged.
    bool admit(const AuditClient& client, const AuditEvent& event);

    std::mutex mutex_;  // It guards the rest.
    std::array<Period, static_cast<std::size_t>(AuditEvent::Kind::kChange)> periods_;
    std::uint64_t period_end_ms_ = 0;
};

}  // namespace walrus::node
