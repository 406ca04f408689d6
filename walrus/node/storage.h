// Storage: what a server's protocols stand on, a member of a cluster; node/cluster/ has it.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "walrus/base/random.h"
#include "walrus/base/result.h"
#include "walrus/broker/broker.h"
#include "walrus/broker/text/record_service.h"
#include "walrus/env/env.h"
#include "walrus/net/asio_loop.h"
#include "walrus/node/admin/admin_source.h"
#include "walrus/node/config/config.h"

namespace walrus::node {

// On the loop.
class Storage {
public:
    virtual ~Storage() = default;

    virtual broker::Broker& broker() = 0;
    virtual broker::OffsetStore& offsets() = 0;
    // Single records of any topic, whoever leads it.
    virtual broker::RecordService* records() = 0;
    // Tells the admin server whom to ask.
    virtual void show(AdminSource& source) = 0;
    // kNoSpace: records wait or are refused until the disk has space again.
    virtual Status space() const = 0;
    // Why clients should not come yet; "": they may.
    virtual std::string not_ready() const = 0;
    // Reads the certificates of its peer port again.  kInvalidArgument: the former ones hold.
    virtual Status renew_certificates() { return {}; }
    // Hands over what this node leads, calls `handed_over` if others have taken it, and waits until
    // producers have gone to them; for so long at most.  `done` runs later.
    virtual void step_aside(std::uint64_t timeout_ms, std::function<void()> handed_over,
                            std::function<void()> done) = 0;
    // Answers what waits; for an end without close().
    virtual void abandon() = 0;
    // Answers what waits, makes everything durable and stops.
    virtual Status close() = 0;
};

// What a storage is made of; all of it outlives the storage.
struct StorageParts {
    const Config& config;
    net::AsioLoop& loop;
    env::Env& disk;
    Random& random;
    // Where clients find this node, "host:port"; "": nowhere.
    std::string text_address = {};
    std::string kafka_address = {};
    std::uint16_t kafka_port = 0;
    // This node begins or ends to coordinate groups.
    std::function<void()> coordinator_changed = {};
    // The process must end.
    std::function<void(const Error&)> failed = {};
    // Opening ends, without a storage, where the disk would be touched.
    bool only_checks = false;
};

// A server ran alone here, which is not yet the first member of a cluster (cluster/adoption.h).
bool holds_lone_data(const Config& config, env::Env& disk);
// Nothing was ever stored for this node here.
bool is_unused(const Config& config, env::Env& disk);

}  // namespace walrus::node
