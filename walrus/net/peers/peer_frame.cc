#include "walrus/net/peers/peer_frame.h"

#include <array>

#include "walrus/base/crc32c.h"
#include "walrus/base/fields.h"

namespace walrus::net {
namespace {

constexpr std::size_t kCrcBytes = 4;

Error malformed(std::string_view what) {
    return {Errc::kCorruption, "peer: malformed " + std::string(what)};
}

void put_preamble(std::string& out) {
    put(out, kPeerMagic);
    put(out, kPeerVersion);
}

Status take_preamble(Fields& reader) {
    const auto magic = reader.take<std::uint64_t>();
    const auto version = reader.take<std::uint32_t>();
    if (!reader.ok() || magic != kPeerMagic) return malformed("preamble");
    if (version != kPeerVersion)
        return Error{Errc::kUnsupported, "peer: protocol version " + std::to_string(version) +
                                             ", but this broker uses version " +
                                             std::to_string(kPeerVersion)};
    return {};
}

}  // namespace

// --- frames ---

void append_peer_header(std::string& out, const PeerFrame& frame, std::span<const Payload> front) {
    const std::array<std::byte, 2> head = {static_cast<std::byte>(frame.kind),
                                           static_cast<std::byte>(frame.channel)};
    std::size_t size = kCrcBytes + head.size() + frame.payload.size();
    std::uint32_t crc = crc32c(head);
    for (const Payload& piece : front) {
        size += piece.size();
        crc = piece.crc() ? crc32c_joined(crc, *piece.crc(), piece.size())
                          : crc32c(as_bytes(piece.text()), crc);
    }
    put(out, static_cast<std::uint32_t>(size));
    put(out, crc32c(as_bytes(frame.payload), crc));
    out.append(as_text(head));
}

std::optional<PeerFrame> decode_peer_frame(Bytes frame) {
    constexpr std::size_t kHead = kPeerHeaderBytes - kPeerLengthBytes;
    if (frame.size() < kHead) return std::nullopt;
    if (load_le<std::uint32_t>(frame.data()) != crc32c(frame.subspan(kCrcBytes)))
        return std::nullopt;
    const auto kind = static_cast<PeerFrameKind>(frame[kCrcBytes]);
    if (kind < PeerFrameKind::kHello || kind > PeerFrameKind::kSecret) return std::nullopt;
    return PeerFrame{.kind = kind,
                     .channel = static_cast<std::uint8_t>(frame[kCrcBytes + 1]),
                     .payload = as_text(frame.subspan(kHead))};
}

std::uint32_t payload_crc(Bytes frame) {
    return crc32c_within(frame.subspan(kCrcBytes), load_le<std::uint32_t>(frame.data()),
                         frame.subspan(kPeerHeaderBytes - kPeerLengthBytes));
}

// --- payloads ---

std::string encode_hello(const PeerHello& hello) {
    std::string out;
    put_preamble(out);
    put(out, hello.cluster);
    put(out, hello.from);
    put(out, hello.incarnation);
    put(out, hello.to);
    put(out, static_cast<std::uint16_t>(hello.address.size()));
    return out + hello.address;
}

Result<PeerHello> decode_hello(std::string_view payload) {
    Fields reader(payload);
    WALRUS_RETURN_IF_ERROR(take_preamble(reader));
    PeerHello hello;
    hello.cluster = reader.take<std::uint64_t>();
    hello.from = reader.take<std::uint64_t>();
    hello.incarnation = reader.take<std::uint64_t>();
    hello.to = reader.take<std::uint64_t>();
    hello.address = as_text(reader.take_bytes(reader.take<std::uint16_t>()));
    if (!reader.done() || hello.from == 0 || hello.address.size() > kMaxPeerAddressBytes)
        return malformed("hello");
    return hello;
}

std::string encode_question(std::string_view question) {
    std::string out;
    put_preamble(out);
    return out.append(question);
}

Result<std::string> decode_question(std::string_view payload) {
    Fields reader(payload);
    WALRUS_RETURN_IF_ERROR(take_preamble(reader));
    return std::string(as_text(reader.take_rest()));
}

std::string encode_refusal(const PeerRefusal& refusal) {
    std::string out;
    put(out, static_cast<std::uint8_t>(refusal.reason));
    put(out, refusal.version);
    put(out, refusal.cluster);
    put(out, refusal.node);
    return out;
}

// What a later version puts behind these fields is left alone.
Result<PeerRefusal> decode_refusal(std::string_view payload) {
    Fields reader(payload);
    PeerRefusal refusal;
    refusal.reason = static_cast<PeerRefusalReason>(reader.take<std::uint8_t>());
    refusal.version = reader.take<std::uint32_t>();
    refusal.cluster = reader.take<std::uint64_t>();
    refusal.node = reader.take<std::uint64_t>();
    if (!reader.ok()) return malformed("refusal");
    return refusal;
}

// --- words ---

std::string_view refusal_name(PeerRefusalReason reason) {
    switch (reason) {
        case PeerRefusalReason::kOtherVersion: return "it uses another peer protocol version";
        case PeerRefusalReason::kOtherCluster: return "it belongs to another cluster";
        case PeerRefusalReason::kOtherNode: return "it expects another broker at this address";
        case PeerRefusalReason::kDuplicateNode: return "another running process has its node id";
        case PeerRefusalReason::kRemoved: return "it was removed from the cluster";
        case PeerRefusalReason::kNotReady: return "this broker does not belong to a cluster yet";
        case PeerRefusalReason::kTooManyPeers: return "there are too many peers";
        case PeerRefusalReason::kNoSuchQuestion: return "this broker does not accept peer requests";
        case PeerRefusalReason::kUnauthenticated: return "it has not proved the cluster secret";
    }
    return "unknown reason";
}

std::string explain_refusal(const PeerRefusal& refusal, PeerId self, PeerId peer,
                            const std::string& address) {
    const std::string who =
        peer == 0 ? "broker at " + address : "broker " + std::to_string(peer) + " at " + address;
    const std::string me = "broker " + std::to_string(self);
    switch (refusal.reason) {
        case PeerRefusalReason::kOtherVersion:
            return who + " uses version " + std::to_string(refusal.version) +
                   " of the peer protocol, but this broker uses version " +
                   std::to_string(kPeerVersion) +
                   "; run compatible releases of walrusd on all brokers";
        case PeerRefusalReason::kOtherCluster:
            return who +
                   " belongs to another cluster: correct the address, or start this broker "
                   "with an empty data_dir to join that cluster";
        case PeerRefusalReason::kOtherNode:
            return who + " is actually broker " + std::to_string(refusal.node) +
                   ", which now has that address; start the missing broker, and it "
                   "will announce its new address";
        case PeerRefusalReason::kDuplicateNode:
            return who + " is connected to another running process that is " + me +
                   ": stop one of the two; a copied data_dir must not be started, join with a "
                   "new node_id instead";
        case PeerRefusalReason::kRemoved:
            return who + " says that " + me +
                   " was removed from the cluster: join again with a new node_id and an empty "
                   "data_dir";
        case PeerRefusalReason::kNotReady: return who + " does not belong to a cluster yet";
        case PeerRefusalReason::kTooManyPeers: return who + " has too many peers";
        case PeerRefusalReason::kNoSuchQuestion: return who + " does not accept peer requests";
        case PeerRefusalReason::kUnauthenticated:
            return who +
                   " admits only brokers that prove the cluster secret; give all brokers the same "
                   "cluster_secret_file";
    }
    return who + " rejected " + me + " for reason " +
           std::to_string(static_cast<unsigned>(refusal.reason)) +
           ", which this release does not know; run the same release of walrusd on all brokers";
}

}  // namespace walrus::net
