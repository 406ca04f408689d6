// Which channel of the transport carries what.
#pragma once

#include <cstdint>

namespace walrus::member {

inline constexpr std::uint8_t kRaftChannel = 0;       // raft/codec.h
inline constexpr std::uint8_t kSegmentsChannel = 1;   // cluster/segments/message_codec.h
inline constexpr std::uint8_t kCallsChannel = 2;      // calls.h
inline constexpr std::uint8_t kOperatorsChannel = 3;  // calls.h, operators.h

}  // namespace walrus::member
