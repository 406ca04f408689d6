// What drivers word for readers.
#pragma once

namespace walrus::harness {

// In System::effective_config(): what somebody who reads the system's figures has to know of its
// settings, in one line without a full stop.  Stands below the tables.
inline constexpr const char* kInShort = "in short";

// In System::counters(), after watch_steps(): where the time of a request went, in one line.
inline constexpr const char* kSteps = "steps";

}  // namespace walrus::harness
