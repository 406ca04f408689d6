// AccessStore: keeps an AccessState equal to the metadata, and turns changes into commands.
//
// The users, ACLs and quotas are spread over small metadata entries, called pages.  A change
// rewrites the pages that it touches, and a head that names them.  In older data, the entry of the
// head holds everything, and counts as page 0.  See spec/access.md.
#pragma once

#include "walrus/broker/broker.h"
#include "walrus/node/access/access_state.h"

namespace walrus::node {

// It leaves a quarter of the budget of the cluster's own metadata entries to the other entries.
inline constexpr std::uint64_t kMaxAccessBytes = 48 << 20;
// A command with so many full pages fits into one Raft entry.
inline constexpr std::size_t kMaxPagesPerChange = 1'000;

// Used on the main loop.  `notebook` must outlive it.
class AccessStore {
public:
    explicit AccessStore(const broker::Notebook& notebook) : notebook_(notebook) {}

    // Reads up to `max_pages` changed pages, and returns how many it has read.  Fails with
    // kCorruption if the head or a page is malformed.
    Result<std::size_t> refresh(std::size_t max_pages = SIZE_MAX);
    // Returns false if refresh() has left pages unread.  state() must not be used then.
    bool is_complete() const { return unread_.empty(); }
    const AccessState& state() const { return state_; }
    // Returns the ACLs that can never match, each with the reason.
    const std::map<Acl, std::string>& ineffective_acls() const { return ineffective_acls_; }

    std::uint64_t used_bytes() const { return used_bytes_; }
    // They can be changed at the limit of the metadata, so they have a share of their own.
    std::uint64_t limit_bytes() const {
        return std::min(kMaxAccessBytes, notebook_.metadata_limit_bytes() / 16);
    }

    // Returns the metadata entries to write for a change.  The store must be up to date.  Fails
    // with kTooLarge at a limit.
    Result<broker::Notebook::Texts> plan(const AccessChange& change) const;

private:
    struct Page {
        std::uint64_t version = 0;
        std::size_t size_bytes = 0;
        std::vector<AclSet::Item> acls;  // They ascend.
        std::vector<std::shared_ptr<const StoredUser>> users;
        std::vector<std::shared_ptr<const StoredQuota>> quotas;
    };
    using Drafts = std::map<std::uint64_t, AccessBook>;  // The next contents of some pages.

    // Finds the pages that have changed since the last call.
    Status read_head();
    // Replaces the entries of one page in the state.
    Status read_page(std::uint64_t number);
    void replace_acls(std::uint64_t number, Page& page, std::vector<Acl> acls);
    // Returns the draft of a page, which starts with the page's current entries.
    AccessBook& draft_of(Drafts& drafts, std::uint64_t number) const;
    // Drafts the pages without the entries that are removed or replaced.  Returns the new entries.
    AccessBook remove_old_entries(const AccessChange& change, Drafts& drafts) const;
    // Adds entries to pages that are rewritten anyway, then to sparse pages, then to new ones.
    void place(const AccessBook& entries, Drafts& drafts) const;
    std::string next_head(const Drafts& drafts) const;

    const broker::Notebook& notebook_;
    AccessState state_;
    std::map<Acl, std::string> ineffective_acls_;
    std::map<std::uint64_t, Page> pages_;
    std::set<std::uint64_t> sparse_;  // At least a quarter of each of these pages is free.
    std::set<std::uint64_t> unread_;
    std::uint64_t used_bytes_ = 0;
    std::uint64_t head_version_ = 0;
    bool has_head_ = false;
    std::uint64_t page_writes_ = 0;  // These two are the fields of the head.
    std::vector<std::uint64_t> recent_pages_;
};

}  // namespace walrus::node
