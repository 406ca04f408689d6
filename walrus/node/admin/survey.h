// Survey: the partitions there are, and what groups have read of them, for a page.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "walrus/broker/broker.h"
#include "walrus/node/admin/admin_source.h"

namespace walrus::node {

class Survey {
public:
    struct Topic {
        std::string name;
        std::vector<broker::PartitionInfo> partitions = {};
    };
    enum class Extent : std::uint8_t { kTopics, kTopicsAndGroups };

    Survey(const AdminSource& source, Extent extent);

    // As AdminPage::gather().
    bool gather();

    // --- then, on any thread ---
    const std::vector<Topic>& topics() const { return topics_; }  // By name.
    // By group, topic and partition.
    std::deque<broker::GroupOffset> take_offsets();
    // Null: it is not there any more.
    const broker::PartitionInfo* find(std::string_view topic, std::int32_t partition) const;

private:
    bool gather_offsets();
    bool gather_partitions();

    const broker::Broker& broker_;
    const broker::OffsetStore& store_;
    std::deque<broker::GroupOffset> offsets_;  // A vector would block the loop when it grows.
    std::optional<std::string> offsets_at_;    // What next_offsets() wants to know.
    bool has_offsets_ = false;                 // All of them.
    std::vector<Topic> topics_;
    bool has_names_ = false;
    std::size_t next_ = 0;  // The topic whose partitions are gathered.
};

}  // namespace walrus::node
