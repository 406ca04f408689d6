// Expiry: records that are older than their topic's retention.ms go, also where nothing is written.
//
// A record is as old as the youngest timestamp of the batches up to its own, as in Kafka: one that
// came late stays as long as those around it.  Batches without a timestamp are as old as those
// before them; at the beginning of a partition nothing is known of them, and they stay until an old
// one follows.  What is gone for readers is given back to the disk when its file or segment may go.
//
// A batch dated more than an hour ahead of the broker's clock does not hold back the batches after
// it.  It is deleted together with the first later batch that has expired.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "walrus/base/plausible_time.h"
#include "walrus/broker/broker.h"
#include "walrus/net/loop.h"

namespace walrus::broker {

// Looks at the partitions that this node leads, one after the other, and cuts them all together:
// a cluster agrees on many cuts at once.  Reads from the start of each up to its first young batch,
// so a batch is read once when it goes, and where nothing has expired one is.  On the loop;
// `broker` and `loop` outlive it.
class Expiry {
public:
    // The first look is an interval away.
    Expiry(Broker& broker, net::Loop& loop, std::uint64_t interval_ms);
    ~Expiry();

private:
    struct Cut {
        std::shared_ptr<Partition> partition = {};
        Offset log_start;
    };

    void wait();
    void begin_pass();
    // Calls `step` on the loop, unless this is gone by then.
    void later(void (Expiry::*step)());
    void look_at_topic();
    void look_at_partition();
    void read_on();
    void on_read(FetchedBatches batches);
    void end_partition();
    void cut_all();

    Broker& broker_;
    net::Loop& loop_;
    const std::uint64_t interval_ms_;
    net::TimerId timer_ = 0;
    PlausibleTime calendar_;
    // Of the pass: what is still to be looked at, from the back, and what was found.
    std::vector<std::string> topics_;
    std::vector<Cut> partitions_;  // With their present start.
    std::int64_t pass_began_ms_ = 0;
    std::int64_t expired_before_ms_ = 0;
    std::vector<Cut> cuts_;
    // Of the partition that is being read: everything before `log_start` has expired.
    Cut reading_;
    Offset next_;  // Invariant: past reading_.log_start only across batches from the future.
    std::uint64_t future_bytes_ = 0;  // The size of the batches between these two offsets.
    std::uint64_t read_bytes_ = 0;
    bool is_dated_ = false;  // A timestamp was seen.
    // Answers of the broker that come when this is gone find nobody.
    std::shared_ptr<Expiry*> self_ = std::make_shared<Expiry*>(this);
};

}  // namespace walrus::broker
