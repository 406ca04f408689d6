// Expiry: records that are older than their topic's retention.ms go, also where nothing is written.
//
// A record is as old as the youngest timestamp of the batches up to its own, as in Kafka: one that
// came late stays as long as those around it.  Batches without a timestamp are as old as those
// before them; at the beginning of a partition nothing is known of them, and they stay until an old
// one follows.  What is gone for readers is given back to the disk when its file or segment may go.
//
// A batch dated more than an hour ahead of the broker's clock does not hold back the batches after
// it.  It is deleted together with the first later batch that has expired.
//
// No record counts as older than walrus.retention.start.ms, which a restore sets.
//
// The decision uses the time index (expiry_search.h), so neighbouring batches expire together.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "walrus/base/plausible_time.h"
#include "walrus/broker/broker.h"
#include "walrus/net/loop.h"

namespace walrus::broker {

// Checks the partitions that this broker leads one after the other, and then deletes from all of
// them with few commands.  It is used on the main loop, and `broker` and `loop` must outlive it.
class Expiry {
public:
    // The first look is an interval away.
    Expiry(Broker& broker, net::Loop& loop, std::uint64_t interval_ms);
    ~Expiry();

private:
    struct Cut {
        std::shared_ptr<PartitionView> partition = {};
        Offset log_start;
        std::uint64_t config_version = 0;
    };

    void wait();
    void begin_pass();
    // Calls `step` on the loop, unless this is gone by then.
    void later(void (Expiry::*step)());
    void look_at_topic();
    void look_at_partition();
    void cut_all();

    Broker& broker_;
    net::Loop& loop_;
    const std::uint64_t interval_ms_;
    net::TimerId timer_ = 0;
    PlausibleTime calendar_;
    // Of the pass: what is still to be looked at, from the back, and what was found.
    std::vector<std::string> topics_;
    std::vector<Cut> partitions_;  // With their present start.
    ExpiryTimes times_;
    std::vector<Cut> cuts_;
    // Answers of the broker that come when this is gone find nobody.
    std::shared_ptr<Expiry*> self_ = std::make_shared<Expiry*>(this);
};

}  // namespace walrus::broker
