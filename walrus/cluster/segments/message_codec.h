// Peer messages as bytes.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "walrus/base/bytes.h"
#include "walrus/base/result.h"
#include "walrus/cluster/segments/message.h"

namespace walrus::cluster {

// The first byte of every message; peers agree on it by the transport's handshake.
inline constexpr std::uint8_t kMessageVersion = 2;

std::string encode(const Message& message);
// The same bytes without a copy of large batches: those of `front`, then what is returned.
std::string encode(const Message& message, std::vector<Payload>& front);
// kCorruption: not exactly one sound message of this version.
Result<Message> decode_message(Bytes bytes);
// The same; a batch that is nearly all of the frame is not copied.
Result<Message> decode_message(const Payload& frame);

// What a broker with several shards needs to route a message without decoding it.
struct MessageRoute {
    SegmentKey key = {};
    bool is_fence_reply = false;
};
// Returns nothing if the message is not about a segment, or is too short.
std::optional<MessageRoute> peek_route(Bytes bytes);

}  // namespace walrus::cluster
