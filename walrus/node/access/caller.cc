#include "walrus/node/access/caller.h"

#include <algorithm>
#include <utility>

#include "walrus/base/log.h"
#include "walrus/broker/notes.h"

namespace walrus::node {

void Guard::set_rules(std::shared_ptr<const Rules> rules) {
    rules_ = file_rules_ = std::move(rules);
    std::vector<Rule> kept;
    for (const Acl& acl : book_->acls) kept.push_back(acl.rule());
    if (rules_ != nullptr) rules_ = rules_->with(kept);
}

bool Guard::catch_up() {
    if (notebook_ == nullptr) return true;
    const bool is_open = file_rules_ == nullptr && !has_logins_;
    const std::uint64_t edition = notebook_->edition();
    if (edition == 0) return is_open;
    if (edition == edition_) return true;
    if (const std::string_view bytes = notebook_->read(broker::kAccessNote); bytes != book_bytes_) {
        auto book = AccessBook::decode(bytes);
        if (!book) {
            if (told_.is_due("book", loop_.now_ms()))
                log(LogLevel::kError, "clients: " + book.error().message);
            return is_open;
        }
        book_bytes_ = bytes;
        book_ = std::make_shared<AccessBook>(*std::move(book));
        set_rules(file_rules_);
    }
    edition_ = edition;
    return true;
}

void Guard::refused(const std::string& who, const std::string& what, std::string_view setting) {
    ++refusals_;
    if (told_.is_due(who + what, loop_.now_ms()))
        log(LogLevel::kWarn,
            "clients: refuses " + who + ": may not " + what + " (" + std::string(setting) + ")");
}

Caller::Caller(Guard& guard, std::string_view peer)
    : guard_(guard), host_(peer.substr(0, peer.rfind(':'))) {}

void Caller::set_name(std::string name) {
    name_ = std::move(name);
    seen_.reset();
}

const std::vector<const Rule*>& Caller::concerning() const {
    if (seen_ == guard_.rules()) return mine_;
    seen_ = guard_.rules();
    mine_.clear();
    for (const Rule& rule : seen_->all()) {
        const bool is_his = rule.who == "*" || rule.who == name_;
        if (is_his && rule.is_super) return mine_ = {&rule};
        if (is_his && (rule.host.empty() || rule.host == host_)) mine_.push_back(&rule);
    }
    return mine_;
}

bool Caller::may(Operation operation, Resource resource, std::string_view name) const {
    if (guard_.rules() == nullptr) return true;
    bool is_allowed = false;
    for (const Rule* rule : concerning()) {
        if (!rule->is_about(operation, resource, name)) continue;
        if (!rule->allows) return false;
        is_allowed = true;
    }
    return is_allowed;
}

bool Caller::asks(Operation operation, Resource resource, std::string_view name) const {
    if (may(operation, resource, name)) return true;
    guard_.refused(name_ + " at " + host_,
                   std::string(operation_name(operation)) + " " + resource_text(resource, name));
    return false;
}

// Of what a rule allows he may do all or nothing, unless another one denies a part of it.
bool Caller::may_somewhere(Operation operation, Resource resource) const {
    if (guard_.rules() == nullptr) return true;
    return std::ranges::any_of(concerning(), [&](const Rule* rule) {
        return rule->allows && rule->is_about(operation, resource, rule->name) &&
               may(operation, resource, rule->name);
    });
}

}  // namespace walrus::node
