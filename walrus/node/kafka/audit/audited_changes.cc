#include "walrus/node/kafka/audit/audited_changes.h"

#include <algorithm>

namespace walrus::node::kafka {
namespace {

constexpr std::size_t kAuditLinesPerSlice = 200;

// Caller has already recorded these as denials.  An unneeded election is no change.
bool is_left_out(ErrorCode error) {
    return error == ErrorCode::kTopicAuthorizationFailed ||
           error == ErrorCode::kGroupAuthorizationFailed ||
           error == ErrorCode::kClusterAuthorizationFailed ||
           error == ErrorCode::kElectionNotNeeded;
}

bool may_have_taken_effect(ErrorCode error) {
    return error == ErrorCode::kNone || error == ErrorCode::kRequestTimedOut ||
           error == ErrorCode::kUnknownServerError || error == ErrorCode::kCoordinatorNotAvailable;
}

// The changes of one request.  Those that are left at a shutdown are written by the destructor.
class UnwrittenChanges {
public:
    UnwrittenChanges(std::shared_ptr<AuditLog> log, AuditClient client, wire::ApiKey key,
                     AuditedChanges changes)
        : log_(std::move(log)),
          client_(std::move(client)),
          key_(key),
          changes_(std::move(changes)) {}
    ~UnwrittenChanges() { write(changes_.size()); }
    UnwrittenChanges(const UnwrittenChanges&) = delete;
    UnwrittenChanges& operator=(const UnwrittenChanges&) = delete;

    // Writes the next `count` changes.  Returns true if more are left.
    bool write(std::size_t count) {
        for (const std::size_t end = std::min(changes_.size(), next_ + count); next_ < end;) {
            AuditedChange& change = changes_[next_++];
            if (is_left_out(change.error)) continue;
            log_->record(
                client_,
                {may_have_taken_effect(change.error) ? AuditEvent::Kind::kChange
                                                     : AuditEvent::Kind::kChangeRejected,
                 std::string(wire::api_of(key_).name), std::move(change.object),
                 std::move(change.old_value), std::move(change.new_value),
                 std::string(change.error == ErrorCode::kNone ? "ok"
                                                              : wire::error_name(change.error))});
        }
        return next_ < changes_.size();
    }

private:
    const std::shared_ptr<AuditLog> log_;
    const AuditClient client_;
    const wire::ApiKey key_;
    AuditedChanges changes_;
    std::size_t next_ = 0;
};

void write_in_slices(const Context& context, const std::shared_ptr<UnwrittenChanges>& changes) {
    if (context.alive.expired() || !changes->write(kAuditLinesPerSlice)) return;
    context.loop.after_ms(1, [context, changes] { write_in_slices(context, changes); });
}

}  // namespace

void record_changes(const Context& context, AuditClient client, wire::ApiKey key,
                    AuditedChanges changes) {
    write_in_slices(
        context, std::make_shared<UnwrittenChanges>(context.guard->audit(), std::move(client), key,
                                                    std::move(changes)));
}

void add_audit_value(std::string& list, std::string_view name, std::string_view value) {
    if (!list.empty()) list += ' ';
    list.append(name).append("=").append(value);
}

AuditedChanges unless_failed(ErrorCode error, std::string object, AuditedChanges changes) {
    if (error == ErrorCode::kNone) return changes;
    return {{.object = std::move(object), .error = error}};
}

}  // namespace walrus::node::kafka
