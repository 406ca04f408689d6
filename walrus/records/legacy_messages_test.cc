#include "walrus/records/legacy_messages.h"

#include <gtest/gtest.h>
#include <zlib.h>

#include "walrus/base/big_endian.h"
#include "walrus/records/batch_copy.h"

namespace walrus::records {
namespace {

template <class T>
std::string legacy_number(T value) {
    std::string bytes(sizeof value, '\0');
    store_be(reinterpret_cast<std::byte*>(bytes.data()), value);
    return bytes;
}

// Returns a message without a key.  The timestamp -1 selects format v0.
std::string legacy_message(std::int64_t offset, std::int64_t timestamp, const std::string& value,
                           int attributes = 0) {
    std::string body = {static_cast<char>(timestamp < 0 ? 0 : 1), static_cast<char>(attributes)};
    if (timestamp >= 0) body += legacy_number(timestamp);
    body += legacy_number(-1) + legacy_number(static_cast<std::int32_t>(value.size())) + value;
    const auto crc = ::crc32_z(0, reinterpret_cast<const Bytef*>(body.data()), body.size());
    return legacy_number(offset) + legacy_number(static_cast<std::int32_t>(body.size() + 4)) +
           legacy_number(static_cast<std::uint32_t>(crc)) + body;
}

// Returns "offset@timestamp=value " for each record of the first batch, or "error".
std::string converted_records(const std::string& messages) {
    Bytes rest = as_bytes(messages);
    const auto bytes = take_legacy_messages(rest);
    if (!bytes) return "error";
    const RecordBatchView batch = RecordBatchView::parse_only(as_bytes(*bytes)).value();
    EXPECT_TRUE(batch.verify(Gaps::kTaken));
    std::string text;
    EXPECT_TRUE(for_each_record(batch, 0, [&](const Record& record) {
        text += std::to_string(record.offset) + "@" + std::to_string(record.timestamp_ms) + "=" +
                std::string(as_text(*record.value)) + " ";
    }));
    return text;
}

TEST(LegacyMessages, CompletePlainMessagesShareABatchAndKeepTheirOffsets) {
    EXPECT_EQ(converted_records(legacy_message(7, -1, "a") + legacy_message(9, 50, "b") +
                                legacy_message(10, 60, "c").substr(0, 25)),
              "7@-1=a 9@50=b ");
}

TEST(LegacyMessages, AV1WrapperHasRelativeOffsetsAndMayOverrideTheTimestamps) {
    const std::string inner = legacy_message(0, 1, "a") + legacy_message(3, 2, "b");
    for (const int codec : {1, 2, 3}) {
        const std::string packed = compress(static_cast<Compression>(codec), as_bytes(inner));
        EXPECT_EQ(converted_records(legacy_message(103, 9, packed, codec)), "100@1=a 103@2=b ");
        EXPECT_EQ(converted_records(legacy_message(103, 9, packed, codec | 8)), "100@9=a 103@9=b ");
    }
}

TEST(LegacyMessages, AV0WrapperHasAbsoluteOffsetsAndAWrongLz4HeaderChecksum) {
    std::string packed = compress(Compression::kLz4, as_bytes(legacy_message(5, -1, "a")));
    packed[(packed[4] & 8) != 0 ? 14 : 6] ^= 1;
    EXPECT_EQ(converted_records(legacy_message(5, -1, packed, 3)), "5@-1=a ");
}

TEST(LegacyMessages, CorruptMessagesAreRejected) {
    const std::string message = legacy_message(5, 1, "value");
    for (std::size_t i = sizeof(std::int64_t); i < message.size(); ++i) {
        std::string changed = message;
        changed[i] ^= 1;
        EXPECT_EQ(converted_records(changed), "error") << i;
        EXPECT_EQ(converted_records(message.substr(0, i)), "error") << i;
    }
    EXPECT_EQ(converted_records(message + message), "error");
}

}  // namespace
}  // namespace walrus::records
