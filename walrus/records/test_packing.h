// Batches whose records are packed, or are others than their maker put in.
#pragma once

#include <gtest/gtest.h>
#include <zlib.h>

#include <string>
#include <string_view>

#include "walrus/base/big_endian.h"
#include "walrus/records/batch_layout.h"
#include "walrus/records/compression.h"
#include "walrus/records/record_batch.h"

namespace walrus::records {

inline std::string gzipped(std::string_view plain) {
    z_stream stream{};
    EXPECT_EQ(deflateInit2(&stream, 1, Z_DEFLATED, 16 + MAX_WBITS, 8, Z_DEFAULT_STRATEGY), Z_OK);
    std::string out(deflateBound(&stream, plain.size()), '\0');
    stream.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(plain.data()));
    stream.avail_in = static_cast<uInt>(plain.size());
    stream.next_out = reinterpret_cast<Bytef*>(out.data());
    stream.avail_out = static_cast<uInt>(out.size());
    EXPECT_EQ(deflate(&stream, Z_FINISH), Z_STREAM_END);
    out.resize(stream.total_out);
    deflateEnd(&stream);
    return out;
}

// The batch with its records packed, or others in their place.  Nobody here looks at the CRC.
inline std::string with_records(const std::string& batch, const std::string& records,
                                Compression codec) {
    std::string made = batch.substr(0, kBatchHeaderBytes) + records;
    auto* const head = reinterpret_cast<std::byte*>(made.data());
    store_be(head + batch_layout::kLength,
             static_cast<std::int32_t>(made.size() - batch_layout::kLengthCountsFrom));
    store_be(head + batch_layout::kAttributes, static_cast<std::int16_t>(codec));
    return made;
}

}  // namespace walrus::records
