// An OffsetStore in memory, for tests of who uses one.  Answers in a later turn of the loop, as the
// real one; nothing survives it.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "walrus/broker/broker.h"
#include "walrus/broker/groups/group_types.h"
#include "walrus/broker/transactions/transaction_types.h"
#include "walrus/broker/upgrade/group_offsets.h"
#include "walrus/net/loop.h"

namespace walrus::broker {

class TestOffsetStore final : public OffsetStore {
public:
    explicit TestOffsetStore(net::Loop& loop) : loop_(loop) {}

    void commit(std::string_view group, std::vector<OffsetCommit> offsets,
                StatusCallback done) override {
        ++commit_calls;
        if (offsets.empty() || !commit_status) return done(commit_status);
        write({OffsetRecordKind::kCommit, std::string(group), std::move(offsets)}, std::move(done));
    }
    std::optional<CommittedOffset> committed(std::string_view group, std::string_view topic,
                                             std::int32_t partition) const override {
        for (const OffsetCommit& at : of_group(group))
            if (at.topic == topic && at.partition == partition) return at.committed;
        return std::nullopt;
    }
    std::vector<OffsetCommit> of_group(std::string_view group) const override {
        std::vector<OffsetCommit> all;
        if (const auto found = offsets_->groups.find(group); found != offsets_->groups.end())
            for (const auto& [place, at] : found->second)
                all.push_back({place.first, place.second, at});
        return all;
    }
    std::vector<std::string> groups() const override {
        std::vector<std::string> names;
        for (const auto& [name, positions] : offsets_->groups) names.push_back(name);
        return names;
    }
    bool has_pending_offsets(std::string_view /*group*/) const override { return false; }
    std::optional<std::set<std::pair<std::string, std::int32_t>>> unstable(
        std::string_view /*group*/) const override {
        return std::nullopt;
    }
    void commit_in_transaction(TransactionalCommit commit) override {
        commit.done(ErrorCode::kInvalidTxnState);
    }
    bool has_running_operation(std::string_view) const override { return false; }
    void forget_group(std::string_view group, StatusCallback done) override {
        write({.kind = OffsetRecordKind::kForgetGroup, .name = std::string(group)},
              std::move(done));
    }
    void forget_offsets(std::string_view group, std::vector<TopicPartition> places,
                        StatusCallback done) override {
        OffsetRecord record{.kind = OffsetRecordKind::kForgetOffsets, .name = std::string(group)};
        for (TopicPartition& place : places)
            record.offsets.push_back(
                {.topic = std::move(place.topic), .partition = place.partition});
        write(std::move(record), std::move(done));
    }
    void keep_group(std::string_view group, std::string image, StatusCallback done) override {
        if (!keep_status) return loop_.post([done, status = keep_status] { done(status); });
        written_bytes += image.size();
        write({.kind = OffsetRecordKind::kImage,
               .name = std::string(group),
               .image = std::move(image)},
              std::move(done));
    }
    std::string kept_group(std::string_view group) const override {
        return offsets_->images.contains(group) ? offsets_->images.find(group)->second : "";
    }
    void append_group(std::string_view group, std::string_view bytes,
                      StatusCallback done) override {
        written_bytes += bytes.size();
        loop_.post([offsets = offsets_, group = std::string(group), bytes = std::string(bytes),
                    done = std::move(done)] {
            if (!bytes.empty()) offsets->images.at(group) += bytes;
            done({});
        });
    }
    std::optional<std::uint64_t> read_page(std::string_view group, std::uint64_t /*position*/,
                                           std::vector<OffsetCommit>& page) const override {
        for (OffsetCommit& offset : of_group(group)) page.push_back(std::move(offset));
        return std::nullopt;
    }
    bool has_offsets(std::string_view group) const override {
        return offsets_->groups.contains(group);
    }
    std::uint64_t offset_count() const override {
        std::uint64_t count = 0;
        for (const auto& [name, positions] : offsets_->groups) count += positions.size();
        return count;
    }
    std::optional<std::string> group_after(std::string_view after) const override {
        std::optional<std::string> first;
        lower_to_next_key(first, offsets_->groups, after);
        lower_to_next_key(first, offsets_->images, after);
        return first;
    }
    void expire_offsets(std::string_view group, const std::vector<TopicPartition>& places,
                        std::function<void(const Result<std::size_t>&)> done) override {
        forget_offsets(group, places,
                       [done, count = places.size()](const Status&) { done(count); });
    }
    bool expires_by_default() const override { return false; }
    void acquire(std::string_view /*group*/, std::string_view /*topic*/, std::int32_t /*partition*/,
                 StatusCallback done) override {
        done({});
    }
    Status controls() const override { return coordinator_status; }
    Status coordinates(std::string_view /*group*/) const override { return coordinator_status; }
    Status lists_groups() const override { return coordinator_status; }

    Status commit_status = {};  // An error makes every commit fail.
    Status keep_status = {};    // An error makes every keep_group() fail.
    Status coordinator_status = {};
    int commit_calls = 0;
    std::size_t written_bytes = 0;  // Of group metadata.

private:
    void write(OffsetRecord record, StatusCallback done) {
        loop_.post([offsets = offsets_, record = std::move(record), done = std::move(done)] {
            offsets->apply(record);
            done({});
        });
    }

    net::Loop& loop_;
    const std::shared_ptr<GroupOffsets> offsets_ = std::make_shared<GroupOffsets>();
};

}  // namespace walrus::broker
