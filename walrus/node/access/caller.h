// Caller: who is on a connection, and what he may do; Guard: what the callers of all doors have in
// common.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "walrus/broker/broker.h"
#include "walrus/net/loop.h"
#include "walrus/net/seldom.h"
#include "walrus/node/access/audit_log.h"
#include "walrus/node/access/principal_mapper.h"
#include "walrus/node/access/quota_usage.h"
#include "walrus/node/access/rules.h"

namespace walrus::node {

class AccessStore;
struct AccessChange;
struct AccessState;
struct IndexedAcl;
template <class T>
class PersistentSet;

// Each event loop has its own Guard, which must outlive its callers.  The main loop's Guard takes
// all changes and publishes them.  The others follow it, and share its quotas and counters.
class Guard {
public:
    // `clock` measures the time of requests.  Without it, request_percentage has no effect.
    explicit Guard(net::Loop& loop, Clock* clock = nullptr);
    // Creates a Guard that follows `main`.  It serves only Caller, Pace and Admission.
    Guard(net::Loop& loop, const Guard& main);
    ~Guard();

    // From now on, also for who is there already.  Null: everybody may do everything.
    void set_rules(std::shared_ptr<const Rules> rules);
    const std::shared_ptr<const Rules>& file_rules() const { return file_rules_; }

    // Applies to open connections, too.  Null keeps certificate subjects as they are.
    void set_mapper(std::shared_ptr<const PrincipalMapper> mapper) {
        view_.mapper = std::move(mapper);
        publish();
    }
    const std::shared_ptr<const PrincipalMapper>& mapper() const { return view_.mapper; }

    // The users of the credentials file, whose passwords cannot be changed through the Kafka API.
    void set_file_users(std::set<std::string> users) { file_users_ = std::move(users); }
    const std::set<std::string>& file_users() const { return file_users_; }
    // Returns the users of the credentials file that also have a password stored in the cluster.
    std::vector<std::string> shadowed_users() const;

    // All Guards of a broker share the audit log.  Any thread may call this.
    const std::shared_ptr<AuditLog>& audit() const { return shared_->audit; }
    // Counts a request that a quota has rejected, and logs `message` at most once a minute.
    void refused(const std::string& message);
    std::uint64_t refusals() const { return shared_->refusals; }
    void count_throttled_response() { ++shared_->throttled_responses; }
    std::uint64_t throttled_responses() const { return shared_->throttled_responses; }

    // Reads the stored users, ACLs and quotas from `notebook`, which must outlive all later calls.
    void follow(broker::Notebook& notebook);
    // Makes the Guard report after each change whether the cluster stores any user or ACL.
    void on_stored_security(std::function<void(bool exist)> report) {
        report_security_ = std::move(report);
    }
    // Returns why the broker must serve no client, if the cluster stores ACLs and authorization is
    // off here.  Until its connections are closed, they are subject to those ACLs.
    std::string unenforced_acls() const;
    // Reads the changes of the stored users, ACLs and quotas.  Returns false if they are not known
    // yet, and clients have to wait for them.  After a start, they are loaded in slices.
    bool catch_up();
    // Like catch_up(), but loads all remaining slices.  Fails with kClosed if that is impossible.
    Status catch_up_fully();
    const std::shared_ptr<const AccessState>& stored() const { return view_.stored; }
    bool has_quotas() const { return view_.has_quotas; }
    // Pointers into stored() stay valid until this number changes.  It is never 0.
    std::uint64_t version() const { return version_; }
    // Returns null before follow(), and on the other loops.
    const AccessStore* store() const { return store_.get(); }
    // Commits the change that `edit` derives from the current state, as Notebook::write() does.
    void change(std::function<Result<AccessChange>(const AccessState&)> edit,
                broker::StatusCallback done);

    QuotaUsageTable& usage() const { return shared_->usage; }
    net::Loop& loop() const { return loop_; }
    Clock* clock() const { return clock_; }

private:
    friend class Caller;
    struct FileAcls;

    // What a Guard needs for checking requests.
    struct View {
        std::shared_ptr<const FileAcls> file = {};  // It is null if authorization is off.
        std::shared_ptr<const AccessState> stored = {};
        std::shared_ptr<const PrincipalMapper> mapper = {};
        bool has_quotas = false;
        bool is_ready = true;  // The result of catch_up().
    };
    struct Shared {
        std::atomic<std::uint64_t> version = 0;
        std::atomic<std::uint64_t> refusals = 0;
        std::atomic<std::uint64_t> throttled_responses = 0;
        QuotaUsageTable usage;
        const std::shared_ptr<AuditLog> audit = std::make_shared<AuditLog>();
        std::mutex mutex;  // It guards the rest.
        View view;
        net::Seldom reports;
    };

    // Reads up to `max_pages` changed pages, and publishes the result once it is complete.
    void read_stored(std::size_t max_pages);
    void publish();
    bool is_report_due(const std::string& subject);

    net::Loop& loop_;
    Clock* const clock_;
    const std::shared_ptr<Shared> shared_ = std::make_shared<Shared>();
    const bool is_follower_ = false;
    View view_;
    std::uint64_t version_ = 0;

    // Only the main loop's Guard uses the rest.
    broker::Notebook* notebook_ = nullptr;
    std::unique_ptr<AccessStore> store_;
    std::uint64_t edition_ = 0;  // It is 0 until the first load is complete.
    net::TimerId load_timer_ = 0;
    bool knows_stored_ = true;
    std::function<void(bool)> report_security_;
    std::shared_ptr<const Rules> file_rules_;
    std::set<std::string> file_users_;
};

class Caller {
public:
    // `peer` is "address:port".  `listener` is the name of the listener in the audit log.
    Caller(Guard& guard, std::string_view peer, std::string listener = {});

    // Sets the client id for the audit log.
    void set_client_id(std::string_view client_id) { client_id_ = client_id; }
    AuditClient audit_client() const { return {listener_, name_, host_, client_id_}; }

    // Sets the principal, after SASL authentication.
    void set_name(std::string name);
    // Sets the principal from the subject of the client certificate.  Returns false and logs the
    // subject if no mapping rule matches; the connection must then be closed.  Call this before
    // each request, because a reload can change the mapping.  `subject` is called only if needed.
    template <class Subject>
    bool identify_by_certificate(const Subject& subject) {
        return (is_mapped_ && mapped_by_ == guard_.mapper()) || map_subject(subject());
    }
    const std::string& name() const { return name_; }

    // For what is only shown if he may see it.
    bool may(Operation operation, Resource resource, std::string_view name = {}) const;
    // For what he asks for: a refusal is counted and told.
    bool asks(Operation operation, Resource resource, std::string_view name = {}) const;
    // Returns true if an ACL on the cluster allows the operation for all topics, and no ACL denies
    // it for this topic.  Creating and deleting topics can be allowed in this way.
    bool may_through_cluster(Operation operation, std::string_view topic) const;
    // Is there one resource of the kind, at least, where he may do it?
    bool may_somewhere(Operation operation, Resource resource) const;

private:
    enum class Verdict : std::uint8_t { kNoAcl, kAllowed, kDenied };

    // Returns true for a super user, or if authorization is off.  Otherwise it updates `acls_`.
    bool is_unrestricted() const;
    Verdict verdict(Operation operation, Resource resource, std::string_view name) const;
    // Returns true if every client may use the resource, because no ACL matches it.
    bool is_unprotected(Resource resource, std::string_view name) const;
    bool map_subject(const std::string& subject);

    Guard& guard_;
    const std::string listener_;
    const std::string host_;
    const std::optional<IpAddress> address_;
    std::string name_{kAnonymous};
    std::string client_id_;
    bool is_mapped_ = false;
    std::shared_ptr<const PrincipalMapper> mapped_by_;
    // The ACLs of this principal and of "*", as of one version of the Guard.
    mutable std::uint64_t seen_version_ = 0;
    mutable std::vector<const PersistentSet<IndexedAcl>*> acls_;
    mutable bool is_super_ = false;
};

}  // namespace walrus::node
