#include "walrus/base/crc32c.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "walrus/base/random.h"

namespace walrus {
namespace {

std::vector<std::byte> filled(std::size_t size, std::uint8_t first, int step) {
    std::vector<std::byte> bytes(size);
    int value = first;
    for (std::byte& b : bytes) {
        b = static_cast<std::byte>(value);
        value += step;
    }
    return bytes;
}

// RFC 3720, appendix B.4.
TEST(Crc32c, MatchesTheVectorsOfRfc3720) {
    EXPECT_EQ(crc32c(filled(32, 0x00, 0)), 0x8a9136aau);
    EXPECT_EQ(crc32c(filled(32, 0xff, 0)), 0x62a8ab43u);
    EXPECT_EQ(crc32c(filled(32, 0x00, 1)), 0x46dd794eu);
    EXPECT_EQ(crc32c(filled(32, 0x1f, -1)), 0x113fdb5cu);
}

// RFC 3720, appendix B.4: "An iSCSI - SCSI Read (10) Command PDU".
TEST(Crc32c, MatchesTheScsiReadCommandOfRfc3720) {
    const std::uint8_t pdu[48] = {0x01, 0xc0, 0, 0, 0, 0, 0, 0, 0,    0, 0, 0,    0, 0, 0, 0,
                                  0x14, 0,    0, 0, 0, 0, 4, 0, 0,    0, 0, 0x14, 0, 0, 0, 0x18,
                                  0x28, 0,    0, 0, 0, 0, 0, 0, 0x02, 0, 0, 0,    0, 0, 0, 0};
    EXPECT_EQ(crc32c(std::as_bytes(std::span(pdu))), 0xd9963a56u);
}

TEST(Crc32c, MatchesTheCheckValueOfTheCatalogue) {
    EXPECT_EQ(crc32c(as_bytes("123456789")), 0xe3069283u);
}

TEST(Crc32c, OfNothingIsZero) {
    EXPECT_EQ(crc32c({}), 0u);
}

TEST(Crc32c, ContinuesFromAnEarlierPiece) {
    const Bytes all = as_bytes("The Walrus and the Carpenter");
    for (std::size_t cut = 0; cut <= all.size(); ++cut) {
        EXPECT_EQ(crc32c(all.subspan(cut), crc32c(all.first(cut))), crc32c(all)) << cut;
    }
}

TEST(Crc32c, ChangesWithEverySingleBit) {
    std::vector<std::byte> bytes = filled(64, 7, 3);
    const std::uint32_t before = crc32c(bytes);
    for (std::size_t bit = 0; bit < bytes.size() * 8; ++bit) {
        bytes[bit / 8] ^= static_cast<std::byte>(1 << (bit % 8));
        EXPECT_NE(crc32c(bytes), before) << bit;
        bytes[bit / 8] ^= static_cast<std::byte>(1 << (bit % 8));
    }
}

TEST(Crc32c, TwoOfThemMakeThatOfBoth) {
    SeededRandom random(1);
    for (int i = 0; i < 300; ++i) {
        std::string text(random.below(i % 10 == 0 ? 300'000 : 300), ' ');
        for (char& each : text) each = static_cast<char>(random.next());
        const std::size_t cut = random.below(text.size() + 1);
        const Bytes all = as_bytes(text);
        EXPECT_EQ(
            crc32c_joined(crc32c(all.first(cut)), crc32c(all.subspan(cut)), text.size() - cut),
            crc32c(all));
    }
}

TEST(Crc32c, ThatOfAPartFollowsFromThatOfTheWhole) {
    std::string text;
    for (int i = 0; i < 70; ++i) text += static_cast<char>(i * i * 31 + 7);
    const Bytes all = as_bytes(text);
    for (std::size_t begin = 0; begin <= all.size(); ++begin) {
        for (std::size_t size = 0; begin + size <= all.size(); ++size) {
            const Bytes part = all.subspan(begin, size);
            ASSERT_EQ(crc32c_within(all, crc32c(all), part), crc32c(part)) << begin << "+" << size;
        }
    }
}

}  // namespace
}  // namespace walrus
