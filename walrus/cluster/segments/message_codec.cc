#include "walrus/cluster/segments/message_codec.h"

#include "walrus/cluster/segments/message_fields.h"

namespace walrus::cluster {

namespace {

// Batches of at least one record each, from a possible position on.
bool sound(std::uint64_t first, const std::vector<Batch>& batches) {
    std::uint64_t length = first;
    for (const Batch& batch : batches) {
        if (batch.records == 0 || length >= kMaxPosition) return false;
        if (length != 0 && batch.preamble.size() > 0) return false;
        length += batch.records;
    }
    return length < kMaxPosition;
}

bool sound(const MessageBody& body) {
    if (const auto* append = std::get_if<AppendRequest>(&body)) {
        return sound(append->first, append->batches);
    }
    if (const auto* read = std::get_if<ReadReply>(&body)) return sound(read->first, read->batches);
    return true;
}

}  // namespace

std::string encode(const Message& message) {
    return wire::encode(kMessageVersion, message);
}

std::string encode(const Message& message, std::vector<Payload>& front) {
    std::string rest;
    wire::Writer writer(rest, kMessageVersion);
    writer.share_into(front);
    writer(kMessageVersion, message);
    return rest;
}

Result<Message> decode_message(Bytes bytes) {
    return decode_message(Payload(nullptr, as_text(bytes)));
}

Result<Message> decode_message(const Payload& frame) {
    auto message = wire::decode<Message>(kMessageVersion, kMessageVersion, as_bytes(frame.text()),
                                         "message", &frame);
    if (message && !sound(message->body)) {
        return Error{Errc::kCorruption, "cluster codec: message with impossible batches"};
    }
    return message;
}

}  // namespace walrus::cluster
