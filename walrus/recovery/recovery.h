// Turns the stopped survivors of a cluster that has lost its majority into a working cluster.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "walrus/base/clock.h"
#include "walrus/base/random.h"
#include "walrus/base/result.h"
#include "walrus/env/env.h"
#include "walrus/recovery/report.h"

namespace walrus::recovery {

// The "cluster" directories of one broker, in its data_dir and in its extra_data_dirs.
struct BrokerDirectories {
    std::string main = {};
    std::vector<std::string> extra = {};
};

// How to read the object store.  The fields are the broker's settings that begin with object_store.
struct BucketAccess {
    std::string url = {};  // If it is empty, the URL and the endpoint come from the metadata.
    std::string endpoint = {};
    std::string region = {};
    std::string ca_file = {};
    std::string addressing = {};
    std::map<std::string, std::string, std::less<>> environment = {};  // HOME and AWS_*.
};

struct Request {
    std::vector<BrokerDirectories> brokers = {};  // The survivors on this host.
    // The files of export_inventories() for all survivors.  Empty: all survivors are on this host.
    std::vector<std::string> inventory_files = {};
    // Decides whether to proceed.  It is called at most once, before anything is changed.
    std::function<bool(const Report&)> confirm = {};
    // Null selects the system's clock and randomness.
    Clock* clock = nullptr;
    Random* random = nullptr;
    // Without it, the records that only the object store has are reported as unverified.
    std::optional<BucketAccess> bucket = {};
};

enum class Outcome {
    kRecovered,
    kDeclined,
    kNothingToDo,  // The cluster consists of the survivors already.
};

// Recovers the brokers on this host.  After an error or a crash, the same call completes the work.
// kBusy: a broker is running.  kInvalidArgument: a disk is missing, or the brokers and the files do
// not belong together.
Result<Outcome> recover(env::Env& env, const Request& request);

// Writes a file that describes these survivors to those on other hosts.
Status export_inventories(env::Env& env, const std::vector<BrokerDirectories>& brokers,
                          const std::string& path);

}  // namespace walrus::recovery
