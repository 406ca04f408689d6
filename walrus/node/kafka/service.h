// KafkaService: Kafka's protocol (protocol/kafka) over a broker.
//
//   frame -> Handler (one per connection) -> decode -> an api of this folder -> ReplySlot
//
// Which versions are offered: protocol/kafka/api.h; Produce before 3 and Fetch before 4 are
// answered with UNSUPPORTED_VERSION, because they carry other batches than we store.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "walrus/base/random.h"
#include "walrus/broker/broker.h"
#include "walrus/broker/groups/groups.h"
#include "walrus/net/connection_handler.h"
#include "walrus/net/io_loops.h"
#include "walrus/net/loop.h"
#include "walrus/net/seldom.h"
#include "walrus/node/access/caller.h"
#include "walrus/node/kafka/listener.h"
#include "walrus/node/kafka/users.h"
#include "walrus/protocol/kafka/api.h"

namespace walrus::node::kafka {

struct KafkaOptions {
    // A topic that somebody asks about, and that a producer may want, is made.
    bool auto_create_topics = true;
    std::uint32_t default_partitions = 1;
    // Of one Fetch; what a client asks for beyond is not given.
    std::uint64_t max_fetch_bytes = 16 << 20;
    std::uint64_t max_fetch_wait_ms = 60'000;
    std::size_t max_request_elements = 100'000;  // Topics, partitions, ... in one request.
    std::size_t max_offset_metadata_bytes = 4'096;
    broker::GroupOptions groups = {};
    // What DescribeConfigs tells about this broker.
    std::vector<broker::ConfigEntry> broker_configs = {};
    std::vector<std::string> data_directories = {""};  // For DescribeLogDirs.
};

// Since the start.
struct KafkaCounters {
    std::array<std::uint64_t, static_cast<std::size_t>(protocol::kafka::kApis.back().key) + 1>
        requests = {};                  // By api key.
    std::uint64_t malformed = 0;        // Connections that were closed for what they sent.
    std::uint64_t unsupported = 0;      // An api or version that we do not have.
    std::uint64_t waiting_fetches = 0;  // Now.
    std::uint64_t logins = 0;
    std::uint64_t refused_logins = 0;  // And strangers, where only users are served.
};

struct Context;
class Produces;
class EndTxnGuard;
class Fetches;
class RequestMemory;

// On the loop.  Broker, store, loop and random outlive it, and it outlives its handlers and the
// broker's callbacks: destroy it after the broker was closed.
class KafkaService {
public:
    struct Parts {
        broker::Broker& broker;
        broker::OffsetStore& offsets;
        net::Loop& loop;
        Random& random;
        Guard* guard = nullptr;                          // Null: everybody may do everything.
        std::shared_ptr<net::MemoryBudget> memory = {};  // Null: there is no limit.
        Bytes read_cache = {};                           // The addresses of the read cache.
        net::IoLoops* io_loops = nullptr;                // Null: `loop` checks all batches.
    };
    KafkaService(Parts parts, KafkaOptions options);
    ~KafkaService();

    // For a FrameServer with big-endian lengths.  `listener` outlives the service.
    std::unique_ptr<net::ConnectionHandler> make_handler(std::string_view peer,
                                                         const Listener* listener = nullptr);

    // For everybody who has not logged in yet.
    void admit(Admission admission) { admission_ = std::move(admission); }

    broker::GroupCoordinator& groups() { return *groups_; }
    const KafkaCounters& counters() const { return counters_; }

private:
    class Handler;

    Context context(const Listener* listener = nullptr) const;
    void tell_refused(const std::string& peer, const std::string& why);

    const Parts parts_;
    const KafkaOptions options_;
    // Before those who have a context.
    const std::shared_ptr<const void> alive_ = std::make_shared<int>();
    KafkaCounters counters_;
    Admission admission_;
    net::Seldom told_;
    std::unique_ptr<broker::GroupCoordinator> groups_;
    const std::shared_ptr<net::MemoryBudget> memory_;
    std::unique_ptr<RequestMemory> request_memory_;
    std::unique_ptr<Produces> produces_;
    std::unique_ptr<Fetches> fetches_;
    std::unique_ptr<EndTxnGuard> end_txn_guard_;
    std::uint64_t connections_ = 0;  // Counts all that were ever accepted.
};

}  // namespace walrus::node::kafka
