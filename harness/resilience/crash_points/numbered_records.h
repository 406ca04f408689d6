// The records of a crash point search, and the check of what a system returns.  This code is pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "walrus/base/bytes.h"

namespace walrus::harness {

// Records are known by their numbers.  This one stands for bytes that were never appended.
inline constexpr std::uint64_t kCorruptRecord = UINT64_MAX;
using RecordNumbers = std::vector<std::uint64_t>;

struct NumberedRecords {
    std::uint64_t seed = 0;
    std::uint64_t max_bytes = 0;

    std::uint64_t size_of(std::uint64_t number) const;
    std::string value_of(std::uint64_t number) const;
    // Returns the number of the record with this value, or kCorruptRecord.
    std::uint64_t identify(Bytes value) const;
};

// Returns one past the last record that is in flight together with this record.  Most records are
// sent alone, and the others in groups, so that a system can commit several at once.
std::uint64_t burst_end(std::uint64_t number);

// The way in which a system failed on a disk state.
struct Symptom {
    std::string name = {};   // An anomaly, or "cannot-start", "cannot-read" or "cannot-append".
    std::string text = {};   // For example "loses 2 of 30 acknowledged records".
    std::string error = {};  // The system's own error.
    bool is_timeout = false;
};

// Returns the worst anomaly in `read` that is not `allowed`.  Records without an acknowledgement
// may be present or absent.
std::optional<Symptom> check_records(const RecordNumbers& acknowledged, const RecordNumbers& read,
                                     const std::vector<std::string>& allowed);

}  // namespace walrus::harness
