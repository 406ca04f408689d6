// For tests and benchmarks: metadata entries in memory, and a Guard that follows them.
#pragma once

#include "walrus/node/access/access_store.h"
#include "walrus/node/access/caller.h"
#include "walrus/testing/manual_loop.h"

namespace walrus::node {

struct MemoryNotebook final : broker::Notebook {
    std::uint64_t edition() const override { return commands; }
    std::uint64_t metadata_limit_bytes() const override { return limit_bytes; }
    std::uint64_t version(std::string_view name) const override {
        ++lookups;
        const auto found = notes.find(name);
        return found == notes.end() ? 0 : found->second.second;
    }
    std::string_view read(std::string_view name) const override {
        ++lookups;
        const auto found = notes.find(name);
        return found == notes.end() ? std::string_view() : found->second.first;
    }
    std::vector<std::string> names(const std::string& prefix) const override {
        std::vector<std::string> found;
        for (const auto& [name, note] : notes)
            if (name.starts_with(prefix)) found.push_back(name.substr(prefix.size()));
        return found;
    }
    void write(std::string name, Edit edit, broker::StatusCallback done) override {
        write_all(
            name,
            [&] {
                return Texts{{name, edit(read(name)).value()}};
            },
            std::move(done));
    }
    void write_all(std::string, std::function<Result<Texts>()> edit,
                   broker::StatusCallback done) override {
        const Result<Texts> texts = edit();
        if (!texts) return done(texts.error());
        ++commands;
        for (const auto& [name, text] : *texts) {
            written_bytes += text.size();
            notes[name] = {text, commands};
            if (text.empty()) notes.erase(name);
        }
        done({});
    }
    void read_barrier(broker::StatusCallback done) override { done({}); }

    std::map<std::string, std::pair<std::string, std::uint64_t>, std::less<>> notes;
    std::uint64_t limit_bytes = UINT64_MAX;
    std::uint64_t commands = 1;
    std::uint64_t written_bytes = 0;
    mutable std::uint64_t lookups = 0;
};

struct StoredAccess {
    explicit StoredAccess(Clock* clock = nullptr) : guard(loop, clock) { guard.follow(notebook); }

    Status commit(const AccessChange& change) {
        Status result;
        guard.change([&](const AccessState&) { return change; },
                     [&](const Status& status) { result = status; });
        guard.catch_up();
        return result;
    }
    // Each service may read ten topics or prefixes.
    static Acl numbered_acl(std::uint64_t number) {
        return {true,
                "CN=service-" + std::to_string(number / 10),
                "*",
                3,
                2,
                "orders." + std::to_string(number) + ".events",
                number % 2 == 1};
    }
    void add_numbered_acls(std::uint64_t count) {
        AccessChange change;
        for (std::uint64_t i = 1; i <= count; ++i) {
            change.added_acls.insert(numbered_acl(i - 1));
            if (i % 5'000 != 0 && i != count) continue;
            const Status status = commit(std::exchange(change, {}));
            WALRUS_ASSERT(status.has_value());
        }
    }

    testing::ManualLoop loop;
    MemoryNotebook notebook;
    Guard guard;
};

}  // namespace walrus::node
