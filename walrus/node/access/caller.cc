#include "walrus/node/access/caller.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "walrus/base/log.h"
#include "walrus/broker/notes.h"
#include "walrus/node/access/access_store.h"

namespace walrus::node {

struct Guard::FileAcls {
    AclIndex acls;
    std::set<std::string> super_users;  // By principal_key().
    bool allows_without_acl = false;
};

Guard::Guard(net::Loop& loop, Clock* clock) : loop_(loop), clock_(clock) {
    view_.stored = std::make_shared<AccessState>();
    publish();
}

Guard::Guard(net::Loop& loop, const Guard& main)
    : loop_(loop), clock_(main.clock_), shared_(main.shared_), is_follower_(true) {
    catch_up();
}

Guard::~Guard() {
    if (load_timer_ != 0) loop_.cancel(load_timer_);
}

void Guard::set_rules(std::shared_ptr<const Rules> rules) {
    file_rules_ = std::move(rules);
    view_.file = nullptr;
    if (file_rules_ == nullptr) return publish();
    const auto file = std::make_shared<FileAcls>();
    file->allows_without_acl = file_rules_->allows_without_acl();
    for (const Rule& rule : file_rules_->all()) {
        if (rule.is_super)
            file->super_users.insert(principal_key(rule.who));
        else
            file->acls.add(rule);
    }
    view_.file = file;
    publish();
}

std::vector<std::string> Guard::shadowed_users() const {
    std::vector<std::string> users;
    for (const std::string& user : file_users_)
        if (view_.stored->users.find(user) != nullptr) users.push_back(user);
    return users;
}

std::string Guard::unenforced_acls() const {
    if (file_rules_ != nullptr || view_.file == nullptr) return "";
    return fmt::format(
        "the cluster stores {} ACLs, but authorization is off on this broker, so it serves no "
        "client; "
        "set acl_file or super_users as on the other brokers, and reload",
        view_.stored->acls.all().size());
}

void Guard::publish() {
    view_.is_ready = knows_stored_;
    const bool has_acls = !view_.stored->acls.all().empty();
    if (file_rules_ == nullptr) view_.file = has_acls ? std::make_shared<FileAcls>() : nullptr;
    if (report_security_) report_security_(has_acls || !view_.stored->users.empty());
    view_.has_quotas = !view_.stored->quotas.empty();
    const std::scoped_lock lock(shared_->mutex);
    shared_->view = view_;
    version_ = ++shared_->version;
}

void Guard::follow(broker::Notebook& notebook) {
    notebook_ = &notebook;
    store_ = std::make_unique<AccessStore>(notebook);
    catch_up();
}

bool Guard::catch_up() {
    constexpr std::size_t kPagesPerSlice = 32;
    if (!is_follower_) {
        if (edition_ != 0 || load_timer_ == 0)
            read_stored(edition_ == 0 ? kPagesPerSlice : SIZE_MAX);
    } else if (version_ != shared_->version) {
        const View outdated = std::move(view_);  // It is freed without the lock.
        const std::scoped_lock lock(shared_->mutex);
        view_ = shared_->view;
        version_ = shared_->version;
    }
    return view_.is_ready;
}

Status Guard::catch_up_fully() {
    read_stored(SIZE_MAX);
    if (knows_stored_) return {};
    return Error{Errc::kClosed,
                 "this broker has not read the stored users, ACLs and quotas yet; try again"};
}

void Guard::read_stored(std::size_t max_pages) {
    if (notebook_ == nullptr) return;
    const std::uint64_t edition = notebook_->edition();
    if (edition != 0 && edition == edition_ && knows_stored_) return;
    const Result<std::size_t> pages = edition == 0 ? std::size_t{0} : store_->refresh(max_pages);
    if (!pages && is_report_due("security metadata"))
        log(LogLevel::kError,
            fmt::format("cannot read the cluster's security metadata: {}", pages.error().message));
    const bool has_progress = pages && *pages > 0;
    const bool knows = edition != 0 && pages && store_->is_complete();
    if (knows) edition_ = edition;
    if (knows && has_progress) view_.stored = std::make_shared<AccessState>(store_->state());
    if (std::exchange(knows_stored_, knows) != knows || (knows && has_progress)) publish();
    if (knows || !has_progress) return;
    load_timer_ = loop_.after_ms(1, [this] {
        load_timer_ = 0;
        catch_up();
    });
}

void Guard::change(std::function<Result<AccessChange>(const AccessState&)> edit,
                   broker::StatusCallback done) {
    auto plan = [this, edit = std::move(edit)]() -> Result<broker::Notebook::Texts> {
        WALRUS_RETURN_IF_ERROR(catch_up_fully());
        const Result<AccessChange> wanted = edit(store_->state());
        if (!wanted) return wanted.error();
        return store_->plan(*wanted);
    };
    notebook_->write_all(
        broker::kAccessNote, std::move(plan), [done = std::move(done)](const Status& status) {
            if (status || status.error().code != Errc::kTooLarge ||
                !status.error().message.starts_with("raft"))
                return done(status);
            done(Error{Errc::kTooLarge,
                       fmt::format("the change of users, ACLs or quotas is too large ({}); change "
                                   "fewer of them in one request, or raise wal_file_bytes",
                                   status.error().message)});
        });
}

void Guard::refused(const std::string& message) {
    ++shared_->refusals;
    if (is_report_due(message)) log(LogLevel::kWarn, message);
}

bool Guard::is_report_due(const std::string& subject) {
    const std::scoped_lock lock(shared_->mutex);
    return shared_->reports.is_due(subject, loop_.now_ms());
}

Caller::Caller(Guard& guard, std::string_view peer, std::string listener)
    : guard_(guard),
      listener_(std::move(listener)),
      host_(peer.substr(0, peer.rfind(':'))),
      address_(parse_ip_address(host_)) {}

void Caller::set_name(std::string name) {
    name_ = std::move(name);
    seen_version_ = 0;
}

bool Caller::map_subject(const std::string& subject) {
    mapped_by_ = guard_.mapper();
    auto principal = mapped_by_ == nullptr ? subject : mapped_by_->map(subject);
    is_mapped_ = principal.has_value();
    if (principal) {
        set_name(*std::move(principal));
        return true;
    }
    ++guard_.shared_->refusals;
    guard_.audit()->record(
        {listener_, subject, host_, client_id_},
        {.kind = AuditEvent::Kind::kAuthenticationFailed,
         .result = "rejected",
         .reason = "no rule of ssl_principal_mapping_rules matches the certificate's subject"});
    return false;
}

bool Caller::is_unrestricted() const {
    const Guard::View& view = guard_.view_;
    if (view.file == nullptr) return true;
    if (std::exchange(seen_version_, guard_.version()) == guard_.version()) return is_super_;
    acls_.clear();
    is_super_ = false;
    for (const std::string& key : {principal_key(name_), principal_key("*")}) {
        is_super_ = is_super_ || view.file->super_users.contains(key);
        for (const AclIndex* const index : {&view.file->acls, &view.stored->acls})
            if (const AclSet& acls = index->of_principal(key); !acls.empty())
                acls_.push_back(&acls);
    }
    return is_super_;
}

Caller::Verdict Caller::verdict(Operation operation, Resource resource,
                                std::string_view name) const {
    Verdict found = Verdict::kNoAcl;
    const auto denies = [&](const IndexedAcl& each) {
        if (each.applies_to(operation, address_))
            found = each.acl.allows ? Verdict::kAllowed : Verdict::kDenied;
        return found == Verdict::kDenied;
    };
    for (const AclSet* const acls : acls_)
        if (any_matching(*acls, resource, name, std::cref(denies))) break;
    return found;
}

bool Caller::is_unprotected(Resource resource, std::string_view name) const {
    const Guard::View& view = guard_.view_;
    const auto exists = [](const IndexedAcl&) { return true; };
    return view.file->allows_without_acl &&
           !any_matching(view.file->acls.all(), resource, name, exists) &&
           !any_matching(view.stored->acls.all(), resource, name, exists);
}

bool Caller::may(Operation operation, Resource resource, std::string_view name) const {
    return is_unrestricted() || verdict(operation, resource, name) == Verdict::kAllowed ||
           is_unprotected(resource, name);
}

bool Caller::asks(Operation operation, Resource resource, std::string_view name) const {
    if (may(operation, resource, name)) return true;
    ++guard_.shared_->refusals;
    guard_.audit()->record(audit_client(), {.kind = AuditEvent::Kind::kDenied,
                                            .operation = std::string(operation_name(operation)),
                                            .object = resource_text(resource, name),
                                            .result = "denied by the ACLs"});
    return false;
}

bool Caller::may_through_cluster(Operation operation, std::string_view topic) const {
    return is_unrestricted() || (may(operation, Resource::kCluster) &&
                                 verdict(operation, Resource::kTopic, topic) != Verdict::kDenied);
}

// Of what a rule allows he may do all or nothing, unless another one denies a part of it.
bool Caller::may_somewhere(Operation operation, Resource resource) const {
    if (is_unrestricted() || is_unprotected(resource, "")) return true;
    const auto type = static_cast<std::uint8_t>(resource);
    return std::ranges::any_of(acls_, [&](const AclSet* acls) {
        bool is_allowed = false;
        acls->scan([&](const IndexedAcl& each) { return each.acl.resource < type; },
                   [&](const IndexedAcl& each) {
                       if (each.acl.resource != type) return false;
                       const auto name = std::get<std::string_view>(pattern_of(each.acl));
                       is_allowed = each.acl.allows && each.applies_to(operation, address_) &&
                                    verdict(operation, resource, name) == Verdict::kAllowed;
                       return !is_allowed;
                   });
        return is_allowed;
    });
}

}  // namespace walrus::node
