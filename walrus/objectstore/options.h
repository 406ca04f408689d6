// How an operator names and configures an object store.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "walrus/base/clock.h"
#include "walrus/base/random.h"
#include "walrus/env/env.h"
#include "walrus/objectstore/object_store.h"

namespace walrus::objectstore {

// Whether the bucket is a part of the host name or of the path.
enum class Addressing : std::uint8_t { kAuto, kPath, kVirtual };

using Environment = std::map<std::string, std::string, std::less<>>;

struct Options {
    std::string url = {};       // "s3://BUCKET/PREFIX" or "file:///DIRECTORY".
    std::string endpoint = {};  // If it is empty, the environment or the region decides.
    std::string region = {};    // If it is empty, the environment or the bucket decides.
    std::string ca_file = {};
    std::string kms_key_id = {};
    Addressing addressing = Addressing::kAuto;
    Environment environment = {};  // The variables of the process, for HOME and AWS_*.
};

// The parts of Options::url.  A directory has no bucket.
struct Location {
    std::string bucket = {};
    std::string path = {};  // The prefix without surrounding slashes, or the absolute directory.
};
// kInvalidArgument: the message says which form is expected.
Result<Location> parse_location(std::string_view url);

// The parts of an endpoint "SCHEME://HOST[:PORT][/PATH]".
struct Endpoint {
    std::string scheme = {};
    std::string host = {};  // It includes the port, unless that is the scheme's default.
    std::string path = {};  // It is empty or starts with a slash, and does not end with one.
};
Result<Endpoint> parse_endpoint(std::string_view url);

// Creates the store without contacting it.  `disk`, `clock` and `random` must outlive the store and
// be thread-safe.  kInvalidArgument: an option is malformed.
Result<std::unique_ptr<ObjectStore>> open(const Options& options, env::Env& disk, Clock& clock,
                                          Random& random);

}  // namespace walrus::objectstore
