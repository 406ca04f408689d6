#include "walrus/records/batch.h"

#include <array>

#include "walrus/base/bytes.h"
#include "walrus/base/crc32c.h"
#include "walrus/records/chain_hash.h"

namespace walrus::records {

ChainHash chain_start(std::uint64_t topic, std::uint64_t segment) {
    std::array<std::byte, 16> bytes;
    store_le(bytes.data(), topic);
    store_le(bytes.data() + 8, segment);
    return ChainHash{hash64(bytes, 0)};
}

ChainHash chain_after(ChainHash before, const Batch& batch) {
    if (before == kUnchained) return kUnchained;
    std::array<std::byte, 38> head;
    store_le(head.data(), batch.records);
    store_le(head.data() + 4, batch.producer.id);
    store_le(head.data() + 12, batch.producer.epoch);
    store_le(head.data() + 14, batch.producer.first_sequence);
    // The sizes keep preamble and data apart.
    store_le(head.data() + 18, static_cast<std::uint64_t>(batch.preamble.size()));
    const Bytes data = as_bytes(batch.data.text());
    std::size_t size = 26;
    if (batch.is_summed) {
        store_le(head.data() + size, static_cast<std::uint64_t>(data.size()));
        store_le(head.data() + size + 8, batch.data.crc() ? *batch.data.crc() : crc32c(data));
        size = head.size();
    }
    std::uint64_t hash = hash64(Bytes(head).first(size), before.value);
    if (batch.preamble.size() > 0) hash = hash64(as_bytes(batch.preamble.text()), hash);
    return ChainHash{batch.is_summed ? hash : hash64(data, hash)};
}

bool is_unchained(const Mark& end) {
    return end.length > 0 && end.chain == kUnchained;
}

bool is_whole(const Mark& mark, const Mark& end) {
    if (!is_unchained(end)) return mark == end;
    return mark.length == end.length && mark.chain == kUnchained;
}

Mark mark_after(const Mark& before, const Batch& batch) {
    return {.length = before.length + batch.records,
            .bytes = before.bytes + batch.data.size(),
            .chain = chain_after(before.chain, batch)};
}

}  // namespace walrus::records
