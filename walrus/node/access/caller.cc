#include "walrus/node/access/caller.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "walrus/base/log.h"
#include "walrus/broker/notes.h"
#include "walrus/net/tls/distinguished_name.h"

namespace walrus::node {

void Guard::set_rules(std::shared_ptr<const Rules> rules) {
    view_.rules = file_rules_ = std::move(rules);
    if (view_.rules != nullptr) view_.rules = view_.rules->with(stored_rules_);
    publish();
}

void Guard::set_file_users(std::set<std::string> users) {
    file_users_ = std::move(users);
    index_book();
}

void Guard::index_book() {
    shadowed_users_.clear();
    for (const auto& [user, secrets] : view_.book->secrets)
        if (file_users_.contains(user)) shadowed_users_.push_back(user);
    stored_rules_.clear();
    stored_acl_problems_.clear();
    for (const Acl& acl : view_.book->acls) {
        std::string problem = stored_rules_.emplace_back(acl.rule()).why_ineffective();
        if (!problem.empty()) stored_acl_problems_.push_back(std::move(problem));
    }
    view_.quota_names.clear();
    for (const auto& [name, quotas] : view_.book->limits)
        if (const auto key = net::distinguished_name_key(name))
            view_.quota_names.emplace(*key, name);
    set_rules(file_rules_);
}

std::string Guard::quota_name(const std::string& principal) const {
    if (view_.quota_names.empty() || view_.book->limits.contains(principal)) return principal;
    const auto found = view_.quota_names.find(net::distinguished_name_key(principal).value_or(""));
    return found == view_.quota_names.end() ? principal : found->second;
}

void Guard::publish() {
    view_.is_ready = knows_book_ || (file_rules_ == nullptr && !has_logins_);
    const std::scoped_lock lock(shared_->mutex);
    shared_->view = view_;
    ++shared_->version;
}

void Guard::follow(const broker::Notebook* notebook) {
    notebook_ = notebook;
    catch_up();
}

bool Guard::catch_up() {
    if (!is_follower_) {
        const bool knows_book = read_book();
        if (std::exchange(knows_book_, knows_book) != knows_book) publish();
    } else if (version_ != shared_->version) {
        const std::scoped_lock lock(shared_->mutex);
        view_ = shared_->view;
        version_ = shared_->version;
    }
    return view_.is_ready;
}

bool Guard::read_book() {
    if (notebook_ == nullptr) return true;
    const std::uint64_t edition = notebook_->edition();
    if (edition == 0) return false;
    if (edition == edition_) return true;
    if (const std::string_view bytes = notebook_->read(broker::kAccessNote); bytes != book_bytes_) {
        auto book = AccessBook::decode(bytes);
        if (!book) {
            if (is_report_due("book"))
                log(LogLevel::kError, fmt::format("cannot read the cluster's security metadata: {}",
                                                  book.error().message));
            return false;
        }
        book_bytes_ = bytes;
        view_.book = std::make_shared<AccessBook>(*std::move(book));
        index_book();
    }
    edition_ = edition;
    return true;
}

void Guard::refused(const std::string& message) {
    ++shared_->refusals;
    if (is_report_due(message)) log(LogLevel::kWarn, message);
}

bool Guard::is_report_due(const std::string& subject) {
    const std::scoped_lock lock(shared_->mutex);
    return shared_->reports.is_due(subject, loop_.now_ms());
}

Guard::Usage& Guard::usage(const std::string& user) {
    const std::scoped_lock lock(shared_->mutex);
    return shared_->usage[user];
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
    return is_allowed || guard_.rules()->is_unprotected(resource, name);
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
    if (guard_.rules() == nullptr || guard_.rules()->is_unprotected(resource, "")) return true;
    return std::ranges::any_of(concerning(), [&](const Rule* rule) {
        return rule->allows && rule->is_about(operation, resource, rule->name) &&
               may(operation, resource, rule->name);
    });
}

}  // namespace walrus::node
