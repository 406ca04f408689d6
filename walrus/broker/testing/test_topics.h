// TopicWorld: a World with the questions that the tests of topic operations ask.
#pragma once

#include <gtest/gtest.h>

#include <set>

#include "walrus/broker/testing/test_world.h"
#include "walrus/testing/seed.h"

namespace walrus::broker {

// All methods refer to the topic "t".
class TopicWorld : public World {
public:
    // A request's result, once it has one.
    using Response = std::shared_ptr<std::optional<Status>>;

    TopicWorld() : World(testing::test_seed()) {}

    const cluster::ClusterState& state() { return member(controller()).state(); }

    // These three send a request and do not wait.
    Response send_create(cluster::NodeId at, std::uint32_t partitions, const char* retention_ms) {
        auto response = std::make_shared<std::optional<Status>>();
        (*this)[at].create_topic({"t", partitions, 0, {{"retention.ms", retention_ms}}}, false,
                                 store(response));
        return response;
    }
    Response send_change(cluster::NodeId at, const TopicChange& asked) {
        auto response = std::make_shared<std::optional<Status>>();
        (*this)[at].change_topic("t", asked, store(response));
        return response;
    }
    Response send_delete(cluster::NodeId at) {
        auto response = std::make_shared<std::optional<Status>>();
        (*this)[at].delete_topic("t", store(response));
        return response;
    }
    Status await(const Response& response) {
        EXPECT_TRUE(run_until([&] { return response->has_value(); }));
        return response->value_or(Error{Errc::kTimeout, "no response"});
    }

    // Returns the number of partitions that the broker's clients see.
    std::int32_t visible(cluster::NodeId at) {
        std::int32_t count = 0;
        while ((*this)[at].find("t", count) != nullptr) ++count;
        return count;
    }
    std::string reported(cluster::NodeId at, const std::string& name) {
        const std::vector<ConfigEntry> configs = (*this)[at].describe("t").value().spec.configs;
        return std::ranges::find(configs, name, &ConfigEntry::name)->value;
    }
    // Returns the distinct ages at which the stored partitions delete records.  0 means never.
    std::set<std::uint64_t> retentions_ms() {
        std::set<std::uint64_t> all;
        for (const auto& [id, partition] : state().data().topics)
            all.insert(partition.config.retention.max_age_ms);
        return all;
    }
    void restart(cluster::NodeId id) {
        kill(id);
        start(id);
        EXPECT_TRUE(wait_for_live(running().size()));
        run_for(3'000);
    }

private:
    static StatusCallback store(const Response& response) {
        return [response](const Status& status) { *response = status; };
    }
};

}  // namespace walrus::broker
