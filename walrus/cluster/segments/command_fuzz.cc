// Any bytes may come from the log, a snapshot or a peer: decoding refuses them or returns what
// encodes back to the same bytes, or for an older version to bytes of the same value.
#include <cstdint>
#include <cstdlib>

#include "walrus/cluster/metadata/cluster_state.h"
#include "walrus/cluster/metadata/command_codec.h"
#include "walrus/cluster/metadata/snapshot_codec.h"
#include "walrus/cluster/segments/message_codec.h"
#include "walrus/records/producer_table.h"

namespace walrus::cluster {
namespace {

// A producer table is written in the oldest version that can hold it.
std::string encode(const ProducerTable& table) {
    return table.encode();
}

template <class T>
void check_round_trip(Bytes input, Result<T> (*decode)(Bytes)) {
    const Result<T> decoded = decode(input);
    if (!decoded) return;
    const std::string again = encode(*decoded);
    const bool same_version = again[0] == as_text(input)[0];
    if (same_version && again != as_text(input)) std::abort();
    if (!same_version && !(decode(as_bytes(again)).value() == *decoded)) std::abort();
}

}  // namespace
}  // namespace walrus::cluster

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace walrus;
    using namespace walrus::cluster;
    const Bytes input{reinterpret_cast<const std::byte*>(data), size};
    check_round_trip(input, decode_command);
    check_round_trip(input, decode_command_result);
    check_round_trip(input, decode_snapshot);
    check_round_trip(input, decode_message);
    check_round_trip(input, ProducerTable::decode);
    return 0;
}
