// Caller: who is on a connection, and what he may do; Guard: what the callers of all doors have in
// common.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "walrus/broker/broker.h"
#include "walrus/net/loop.h"
#include "walrus/net/seldom.h"
#include "walrus/node/access/book.h"
#include "walrus/node/access/rules.h"

namespace walrus::node {

// On the loop.  Outlives the callers.
class Guard {
public:
    explicit Guard(net::Loop& loop) : loop_(loop) {}

    // From now on, also for who is there already.  Null: everybody may do everything.
    void set_rules(std::shared_ptr<const Rules> rules);
    const std::shared_ptr<const Rules>& file_rules() const { return file_rules_; }
    // Those and the book's.
    const std::shared_ptr<const Rules>& rules() const { return rules_; }

    // Counts it, and says it in the log, though not each time.
    void refused(const std::string& who, const std::string& what,
                 std::string_view setting = "client_rules");
    std::uint64_t refusals() const { return refusals_; }

    // Where the book is.  It outlives the callers.
    void follow(const broker::Notebook* notebook) { notebook_ = notebook; }
    void set_has_logins(bool has) { has_logins_ = has; }
    // Reads the book if it has changed.  False: it is not known yet, and it matters.
    bool catch_up();
    const std::shared_ptr<const AccessBook>& book() const { return book_; }

    // For pace.h.
    struct Debt {
        std::uint64_t rate = 0;
        double paid_at_ms = 0;
    };
    struct Usage {
        std::array<Debt, 3> debts = {};  // By Limit.
        std::uint64_t connections = 0;
    };
    Usage& usage(const std::string& user) { return usage_[user]; }
    net::Loop& loop() const { return loop_; }

private:
    net::Loop& loop_;
    const broker::Notebook* notebook_ = nullptr;
    std::uint64_t edition_ = 0;
    std::string book_bytes_;
    std::shared_ptr<const AccessBook> book_ = std::make_shared<AccessBook>();
    bool has_logins_ = false;
    std::map<std::string, Usage> usage_;  // Of names that were proven, so strangers add none.
    std::shared_ptr<const Rules> file_rules_;
    std::shared_ptr<const Rules> rules_;
    net::Seldom told_;
    std::uint64_t refusals_ = 0;
};

class Caller {
public:
    // `peer`: "address:port".
    Caller(Guard& guard, std::string_view peer);

    // He has logged in, or shown a certificate.
    void set_name(std::string name);
    const std::string& name() const { return name_; }

    const std::shared_ptr<const Rules>& rules() const { return guard_.rules(); }
    // For what is only shown if he may see it.
    bool may(Operation operation, Resource resource, std::string_view name = {}) const;
    // For what he asks for: a refusal is counted and told.
    bool asks(Operation operation, Resource resource, std::string_view name = {}) const;
    // Is there one resource of the kind, at least, where he may do it?
    bool may_somewhere(Operation operation, Resource resource) const;

private:
    const std::vector<const Rule*>& concerning() const;

    Guard& guard_;
    const std::string host_;
    std::string name_{kAnonymous};
    // Of the rules that were looked at last, those about him.
    mutable std::shared_ptr<const Rules> seen_;
    mutable std::vector<const Rule*> mine_;
};

}  // namespace walrus::node
