#include "walrus/node/access/access_store.h"

#include <fmt/format.h>

#include <charconv>

#include "walrus/base/wire.h"
#include "walrus/broker/notes.h"

namespace walrus::node {
namespace {

constexpr std::uint8_t kAccessHeadVersion = 128;  // No AccessBook begins with this byte.
constexpr std::size_t kAccessPageBytes = 4'000;
// The head names so many page writes of earlier commands.
constexpr std::size_t kEarlierPageWrites = 32;

std::string page_name(std::uint64_t number) {
    return number == 0 ? broker::kAccessNote : broker::kAccessPageNotes + std::to_string(number);
}

// Returns what a page counts towards the limit.
std::size_t charged_size(std::uint64_t number, std::string_view text) {
    return text.size() + (number == 0 || text.empty() ? 0 : page_name(number).size());
}

// Pages are read in any order, so an entry that has moved may already belong to its new page.
template <class T>
void erase_unless_moved(PersistentSet<T>& all, std::vector<std::shared_ptr<const T>>& of_page) {
    for (const auto& entry : std::exchange(of_page, {}))
        if (all.find(entry->key()) == entry.get()) all.erase(*entry);
}

}  // namespace

// --- reading ---

Result<std::size_t> AccessStore::refresh(std::size_t max_pages) {
    WALRUS_RETURN_IF_ERROR(read_head());
    std::size_t count = 0;
    for (; count < max_pages && !unread_.empty(); ++count) {
        WALRUS_RETURN_IF_ERROR(read_page(*unread_.begin()));
        unread_.erase(unread_.begin());
    }
    return count;
}

Status AccessStore::read_head() {
    const std::uint64_t version = notebook_.version(broker::kAccessNote);
    if (version == head_version_) return {};
    const std::string_view text = notebook_.read(broker::kAccessNote);
    const bool is_head = text.starts_with(static_cast<char>(kAccessHeadVersion));
    std::uint64_t writes = 0;
    std::vector<std::uint64_t> recent;
    if (is_head) {
        wire::Reader read(as_bytes(text).subspan(1));
        read(writes, recent);
        if (!read.done())
            return Error{Errc::kCorruption, "the metadata entry cluster/access is malformed"};
    }
    const std::uint64_t missed = writes - page_writes_;
    if (has_head_ && is_head && missed <= recent.size()) {
        unread_.insert(recent.end() - static_cast<std::ptrdiff_t>(missed), recent.end());
    } else {
        unread_.insert(0);
        for (const auto& [number, page] : pages_)
            if (notebook_.version(page_name(number)) != page.version) unread_.insert(number);
        for (const std::string& name : notebook_.names(broker::kAccessPageNotes)) {
            std::uint64_t number = 0;
            std::from_chars(name.data(), name.data() + name.size(), number);
            if (!pages_.contains(number)) unread_.insert(number);
        }
    }
    head_version_ = version;
    has_head_ = is_head;
    page_writes_ = writes;
    recent_pages_ = std::move(recent);
    return {};
}

Status AccessStore::read_page(std::uint64_t number) {
    const std::string name = page_name(number);
    const std::string_view text = number == 0 && has_head_ ? "" : notebook_.read(name);
    Result<AccessBook> book = AccessBook::decode(text);
    if (!book) return book.error();
    Page& page = pages_[number];
    page.version = notebook_.version(name);
    used_bytes_ -= std::exchange(page.size_bytes, charged_size(number, text));
    used_bytes_ += page.size_bytes;

    replace_acls(number, page, std::move(book->acls));
    erase_unless_moved(state_.users, page.users);
    for (auto& [user, credentials] : book->users)
        state_.users.put(page.users.emplace_back(
            std::make_shared<StoredUser>(StoredUser{user, std::move(credentials), number})));
    erase_unless_moved(state_.quotas, page.quotas);
    for (auto& [entity, values] : book->quotas)
        state_.quotas.put(page.quotas.emplace_back(std::make_shared<StoredQuota>(
            StoredQuota{entity, normalize(entity), std::move(values), number})));

    sparse_.erase(number);
    if (text.empty())
        pages_.erase(number);
    else if (number != 0 && text.size() <= kAccessPageBytes / 4 * 3)
        sparse_.insert(number);
    return {};
}

void AccessStore::replace_acls(std::uint64_t number, Page& page, std::vector<Acl> acls) {
    std::vector<AclSet::Item> next(acls.size());
    for (const AclSet::Item& old : page.acls) {
        if (state_.acls.find(old->acl) != old.get()) continue;  // It has moved.
        const auto same = std::ranges::lower_bound(acls, old->acl);
        if (same != acls.end() && *same == old->acl) {
            next[static_cast<std::size_t>(same - acls.begin())] = old;
        } else {
            state_.acls.erase(*old);
            ineffective_acls_.erase(old->acl);
        }
    }
    for (std::size_t i = 0; i < acls.size(); ++i) {
        if (next[i] != nullptr) continue;
        const Rule rule = rule_of(acls[i]);
        if (std::string problem = rule.why_ineffective(); !problem.empty())
            ineffective_acls_[acls[i]] = std::move(problem);
        next[i] = std::make_shared<IndexedAcl>(IndexedAcl{
            std::move(acls[i]), rule.operations, rule.host.empty(), rule.addresses, number});
        state_.acls.put(next[i]);
    }
    page.acls = std::move(next);
}

// --- writing ---

AccessBook& AccessStore::draft_of(Drafts& drafts, std::uint64_t number) const {
    const auto [draft, is_new] = drafts.try_emplace(number);
    if (is_new && pages_.contains(number))
        draft->second = AccessBook::decode(notebook_.read(page_name(number))).value();
    return draft->second;
}

AccessBook AccessStore::remove_old_entries(const AccessChange& change, Drafts& drafts) const {
    AccessBook added;
    for (const Acl& acl : change.removed_acls)
        if (const IndexedAcl* const old = state_.acls.find(acl)) draft_of(drafts, old->page);
    for (auto& [number, draft] : drafts)
        std::erase_if(draft.acls,
                      [&](const Acl& acl) { return change.removed_acls.contains(acl); });
    for (const Acl& acl : change.added_acls)
        if (state_.acls.find(acl) == nullptr) added.acls.push_back(acl);
    for (const auto& [user, credentials] : change.users) {
        if (const StoredUser* const old = state_.users.find(user))
            draft_of(drafts, old->page).users.erase(user);
        if (!credentials.empty()) added.users[user] = credentials;
    }
    for (const auto& [entity, values] : change.quotas) {
        if (const StoredQuota* const old = state_.find_quota(entity))
            draft_of(drafts, old->page).quotas.erase(entity);
        if (!values.empty()) added.quotas[entity] = values;
    }
    return added;
}

void AccessStore::place(const AccessBook& entries, Drafts& drafts) const {
    std::vector<std::uint64_t> rewritten;
    for (const auto& [number, draft] : drafts)
        if (number != 0) rewritten.push_back(number);
    auto sparse = sparse_.begin();
    std::uint64_t last = pages_.empty() ? 0 : pages_.rbegin()->first;
    const auto next_page = [&](std::size_t size_bytes) {
        if (rewritten.empty()) {
            const bool fits = sparse != sparse_.end() &&
                              pages_.at(*sparse).size_bytes + size_bytes <= kAccessPageBytes;
            return fits ? *sparse++ : ++last;
        }
        const std::uint64_t number = rewritten.back();
        rewritten.pop_back();
        return number;
    };
    AccessBook* page = nullptr;
    std::size_t used_bytes = 0;
    entries.for_each_entry([&](AccessBook entry, std::size_t size_bytes) {
        while (page == nullptr || (used_bytes > 0 && used_bytes + size_bytes > kAccessPageBytes)) {
            page = &draft_of(drafts, next_page(size_bytes));
            used_bytes = page->encode().size();
        }
        page->add(std::move(entry));
        used_bytes += size_bytes;
    });
}

std::string AccessStore::next_head(const Drafts& drafts) const {
    const std::size_t kept = std::min(recent_pages_.size(), kEarlierPageWrites);
    std::vector<std::uint64_t> recent(recent_pages_.end() - static_cast<std::ptrdiff_t>(kept),
                                      recent_pages_.end());
    for (const auto& [number, draft] : drafts) recent.push_back(number);
    std::string text;
    wire::Writer write(text);
    write(kAccessHeadVersion, std::uint64_t{page_writes_ + drafts.size()}, recent);
    return text;
}

Result<broker::Notebook::Texts> AccessStore::plan(const AccessChange& change) const {
    Drafts drafts;
    const AccessBook added = remove_old_entries(change, drafts);
    // The first command with a head also moves all older entries to pages.
    if (!has_head_) place(std::exchange(draft_of(drafts, 0), {}), drafts);
    place(added, drafts);
    if (drafts.size() > kMaxPagesPerChange)
        return Error{Errc::kTooLarge,
                     fmt::format("the request would rewrite {} pages of the stored users, ACLs and "
                                 "quotas, the limit is {}; change fewer of them in one request",
                                 drafts.size(), kMaxPagesPerChange)};
    broker::Notebook::Texts texts;
    std::uint64_t total_bytes = used_bytes_;
    for (const auto& [number, draft] : drafts) {
        const std::string& text = texts[page_name(number)] = draft.encode();
        total_bytes += charged_size(number, text);
        if (const auto old = pages_.find(number); old != pages_.end())
            total_bytes -= old->second.size_bytes;
    }
    if (total_bytes > std::max(limit_bytes(), used_bytes_))
        return Error{Errc::kTooLarge,
                     fmt::format("the stored users, ACLs and quotas would take {} bytes, the limit "
                                 "is {}; delete some, use prefixed ACLs, or "
                                 "raise max_metadata_bytes",
                                 total_bytes, limit_bytes())};
    texts[broker::kAccessNote] = next_head(drafts);
    return texts;
}

}  // namespace walrus::node
