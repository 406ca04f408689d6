#include "walrus/node/access/caller.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "walrus/base/log.h"
#include "walrus/broker/notes.h"
#include "walrus/net/tls/distinguished_name.h"

namespace walrus::node {

void Guard::set_rules(std::shared_ptr<const Rules> rules) {
    rules_ = file_rules_ = std::move(rules);
    if (rules_ != nullptr) rules_ = rules_->with(stored_rules_);
}

void Guard::set_file_users(std::set<std::string> users) {
    file_users_ = std::move(users);
    index_book();
}

void Guard::index_book() {
    shadowed_users_.clear();
    for (const auto& [user, secrets] : book_->secrets)
        if (file_users_.contains(user)) shadowed_users_.push_back(user);
    stored_rules_.clear();
    stored_acl_problems_.clear();
    for (const Acl& acl : book_->acls) {
        std::string problem = stored_rules_.emplace_back(acl.rule()).why_ineffective();
        if (!problem.empty()) stored_acl_problems_.push_back(std::move(problem));
    }
    set_rules(file_rules_);
    quota_names_.clear();
    for (const auto& [name, quotas] : book_->limits)
        if (const auto key = net::distinguished_name_key(name)) quota_names_.emplace(*key, name);
}

std::string Guard::quota_name(const std::string& principal) const {
    if (quota_names_.empty() || book_->limits.contains(principal)) return principal;
    const auto found = quota_names_.find(net::distinguished_name_key(principal).value_or(""));
    return found == quota_names_.end() ? principal : found->second;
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
                log(LogLevel::kError, fmt::format("cannot read the cluster's security metadata: {}",
                                                  book.error().message));
            return is_open;
        }
        book_bytes_ = bytes;
        book_ = std::make_shared<AccessBook>(*std::move(book));
        index_book();
    }
    edition_ = edition;
    return true;
}

void Guard::refused(const std::string& message) {
    ++refusals_;
    if (told_.is_due(message, loop_.now_ms())) log(LogLevel::kWarn, message);
}

Caller::Caller(Guard& guard, std::string_view peer)
    : guard_(guard), host_(peer.substr(0, peer.rfind(':'))), address_(parse_ip_address(host_)) {}

void Caller::set_name(std::string name) {
    name_ = std::move(name);
    seen_.reset();
}

bool Caller::map_subject(const std::string& subject) {
    mapped_by_ = guard_.mapper();
    auto principal = mapped_by_ == nullptr ? subject : mapped_by_->map(subject);
    is_mapped_ = principal.has_value();
    if (principal)
        set_name(*std::move(principal));
    else
        guard_.refused(
            fmt::format("rejected the client certificate '{}' from {}: no rule of "
                        "ssl_principal_mapping_rules matches its subject",
                        subject, host_));
    return is_mapped_;
}

const std::vector<const Rule*>& Caller::concerning() const {
    if (seen_ == guard_.rules()) return mine_;
    seen_ = guard_.rules();
    mine_.clear();
    const auto subject_key = net::distinguished_name_key(name_);
    const auto has_address = [&](const AddressRange& range) {
        return address_ && range.contains(*address_);
    };
    for (const Rule& rule : seen_->all()) {
        const bool is_his = rule.who == "*" || rule.who == name_ ||
                            (subject_key && rule.subject_key == subject_key);
        if (is_his && rule.is_super) return mine_ = {&rule};
        if (is_his && (rule.host.empty() || std::ranges::any_of(rule.addresses, has_address)))
            mine_.push_back(&rule);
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
    guard_.refused(fmt::format("ACLs denied {} on {} to principal '{}' from {}",
                               operation_name(operation), resource_text(resource, name), name_,
                               host_));
    return false;
}

bool Caller::may_through_cluster(Operation operation, std::string_view topic) const {
    if (guard_.rules() == nullptr) return true;
    return may(operation, Resource::kCluster) &&
           std::ranges::none_of(concerning(), [&](const Rule* rule) {
               return !rule->allows && rule->is_about(operation, Resource::kTopic, topic);
           });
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
