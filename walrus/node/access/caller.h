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
#include "walrus/node/access/book.h"
#include "walrus/node/access/principal_mapper.h"
#include "walrus/node/access/rules.h"

namespace walrus::node {

// Each event loop has its own Guard, which must outlive its callers.  The main loop's Guard takes
// all changes and publishes them.  The others follow it, and share its quotas and counters.
class Guard {
public:
    explicit Guard(net::Loop& loop) : loop_(loop) { publish(); }
    // Creates a Guard that follows `main`.  It serves only Caller, Pace and Admission.
    Guard(net::Loop& loop, const Guard& main)
        : loop_(loop), shared_(main.shared_), is_follower_(true) {
        catch_up();
    }

    // From now on, also for who is there already.  Null: everybody may do everything.
    void set_rules(std::shared_ptr<const Rules> rules);
    const std::shared_ptr<const Rules>& file_rules() const { return file_rules_; }
    // Those and the book's.
    const std::shared_ptr<const Rules>& rules() const { return view_.rules; }

    // Returns why each stored ACL that can never match is ineffective.
    const std::vector<std::string>& stored_acl_problems() const { return stored_acl_problems_; }

    // Applies to open connections, too.  Null keeps certificate subjects as they are.
    void set_mapper(std::shared_ptr<const PrincipalMapper> mapper) {
        view_.mapper = std::move(mapper);
        publish();
    }
    const std::shared_ptr<const PrincipalMapper>& mapper() const { return view_.mapper; }

    // The users of the credentials file, whose passwords cannot be changed through the Kafka API.
    void set_file_users(std::set<std::string> users);
    const std::set<std::string>& file_users() const { return file_users_; }
    // Returns the users of the credentials file that also have a password stored in the cluster.
    const std::vector<std::string>& shadowed_users() const { return shadowed_users_; }

    // Counts a denied request and logs `message`, at most once a minute.
    void refused(const std::string& message);
    std::uint64_t refusals() const { return shared_->refusals; }
    void count_throttled_response() { ++shared_->throttled_responses; }
    std::uint64_t throttled_responses() const { return shared_->throttled_responses; }

    // Where the book is.  It outlives the callers.
    void follow(const broker::Notebook* notebook);
    void set_has_logins(bool has) {
        has_logins_ = has;
        publish();
    }
    // Reads the book if it has changed.  False: it is not known yet, and it matters.
    bool catch_up();
    const std::shared_ptr<const AccessBook>& book() const { return view_.book; }

    // For pace.h.
    struct Debt {
        std::uint64_t rate = 0;
        double paid_at_ms = 0;
    };
    struct Usage {
        std::mutex mutex;                // It guards the other fields.
        std::array<Debt, 3> debts = {};  // By Limit.
        std::uint64_t connections = 0;
    };
    Usage& usage(const std::string& user);
    // Returns the name under which the quotas of `principal` are stored.  The two differ if they
    // are different spellings of one certificate subject.
    std::string quota_name(const std::string& principal) const;
    net::Loop& loop() const { return loop_; }

private:
    // What a Guard needs for checking requests.
    struct View {
        std::shared_ptr<const Rules> rules = {};
        std::shared_ptr<const AccessBook> book = std::make_shared<AccessBook>();
        std::shared_ptr<const PrincipalMapper> mapper = {};
        std::map<std::string, std::string> quota_names = {};  // By distinguished_name_key().
        bool is_ready = true;                                 // The result of catch_up().
    };
    struct Shared {
        std::atomic<std::uint64_t> version = 0;
        std::atomic<std::uint64_t> refusals = 0;
        std::atomic<std::uint64_t> throttled_responses = 0;
        std::mutex mutex;  // It guards the rest.
        View view;
        std::map<std::string, Usage> usage;  // Only authenticated names get an entry.
        net::Seldom reports;
    };

    // Reads the stored users, ACLs and quotas if they have changed.  Returns false if they are
    // unknown.
    bool read_book();
    // Rebuilds everything that is derived from the stored users, ACLs and quotas.
    void index_book();
    void publish();
    bool is_report_due(const std::string& subject);

    net::Loop& loop_;
    const std::shared_ptr<Shared> shared_ = std::make_shared<Shared>();
    const bool is_follower_ = false;
    View view_;
    std::uint64_t version_ = 0;  // A follower has copied this version.

    // Only the main loop's Guard uses the rest.
    const broker::Notebook* notebook_ = nullptr;
    std::uint64_t edition_ = 0;
    std::string book_bytes_;
    bool knows_book_ = true;
    bool has_logins_ = false;
    std::shared_ptr<const Rules> file_rules_;
    std::vector<Rule> stored_rules_;
    std::vector<std::string> stored_acl_problems_;
    std::set<std::string> file_users_;
    std::vector<std::string> shadowed_users_;
};

class Caller {
public:
    // `peer`: "address:port".
    Caller(Guard& guard, std::string_view peer);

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

    const std::shared_ptr<const Rules>& rules() const { return guard_.rules(); }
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
    const std::vector<const Rule*>& concerning() const;
    bool map_subject(const std::string& subject);

    Guard& guard_;
    const std::string host_;
    const std::optional<IpAddress> address_;
    std::string name_{kAnonymous};
    bool is_mapped_ = false;
    std::shared_ptr<const PrincipalMapper> mapped_by_;
    // Of the rules that were looked at last, those about him.
    mutable std::shared_ptr<const Rules> seen_;
    mutable std::vector<const Rule*> mine_;
};

}  // namespace walrus::node
