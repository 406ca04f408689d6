// Generates the keys and values of a Kafka workload.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "harness/scenario/scenario.h"
#include "walrus/base/bytes.h"
#include "walrus/base/random.h"

namespace walrus::harness {

inline constexpr std::uint64_t kMaxPayloadFileBytes = std::uint64_t{1} << 30;

// The values that producers choose from.  If there are none, every value is generated afresh.
using ValuePool = std::vector<std::string>;

// Returns the content of the workload's payload file, or "" if it has none.  Fails with kTooLarge
// above kMaxPayloadFileBytes.
Result<std::string> read_payload_file(const Workload& workload);

// Returns the values in `file`, or the pool of workload.stream.payload_pool generated values.
// Fails with kInvalidArgument if the payload file has no value.
Result<ValuePool> make_value_pool(const Workload& workload, const std::string& file,
                                  std::uint64_t seed);

// The records of one producer.  The same seed gives the same records.  `workload` and `pool` must
// outlive the source, and the returned bytes are valid until the next call of the same method.
class RecordSource {
public:
    RecordSource(const Workload& workload, const ValuePool& pool, std::uint64_t seed);

    // Returns no bytes if the workload has no keys.
    Bytes next_key();
    // Returns the pool's values in turn, from a random one on, so that the order of a file is kept.
    Bytes next_value();

private:
    std::uint64_t next_key_number();

    const Workload& workload_;
    const ValuePool& pool_;
    SeededRandom random_;
    std::uint64_t next_in_pool_ = 0;
    std::uint64_t next_in_turn_ = 0;  // For KeyDistribution::kRoundRobin.
    std::string key_;
    std::vector<std::byte> value_;
};

}  // namespace walrus::harness
