#include "walrus/base/amount.h"

#include <gtest/gtest.h>

namespace walrus {
namespace {

TEST(Amount, ASettingsNameSaysWhatItCounts) {
    EXPECT_EQ(amount_kind("ring_size_bytes"), AmountKind::kBytes);
    EXPECT_EQ(amount_kind("retention.bytes"), AmountKind::kBytes);
    EXPECT_EQ(amount_kind("segment.ms"), AmountKind::kTime);
    EXPECT_EQ(amount_kind("walrus.segment.records"), AmountKind::kCount);
    EXPECT_EQ(amount_kind("ms"), AmountKind::kCount);
}

TEST(Amount, UnitsAreTakenAwayWhereTheNameAllowsThem) {
    EXPECT_EQ(without_unit("retention.ms", "7d"), "604800000");
    EXPECT_EQ(without_unit("retention.bytes", "10GiB"), "10737418240");
    EXPECT_EQ(without_unit("retention.bytes", "123"), "123");
    for (const char* const other : {"-1", "", "7d", "many", "1e3", "99999999999TiB"})
        EXPECT_EQ(without_unit("retention.bytes", other), other);
    EXPECT_EQ(without_unit("cleanup.policy", "7d"), "7d");
}

TEST(Amount, TheCallersBaseAppliesOnlyToABarePrefix) {
    EXPECT_EQ(parse_size_bytes("64M", SizeBase::kBinary), 67'108'864U);
    EXPECT_EQ(parse_size_bytes("64M", SizeBase::kDecimal), 64'000'000U);
    EXPECT_EQ(parse_size_bytes("64mb", SizeBase::kBinary), 64'000'000U);
    EXPECT_EQ(parse_size_bytes("64Mi", SizeBase::kDecimal), 67'108'864U);
    EXPECT_EQ(parse_size_bytes("1.5 GiB", SizeBase::kDecimal), 1'610'612'736U);
    EXPECT_EQ(parse_size_bytes("1EB", SizeBase::kBinary), 1'000'000'000'000'000'000U);
    EXPECT_EQ(parse_size_bytes("18446744073709551615B", SizeBase::kBinary), UINT64_MAX);
    for (const char* text : {"", "M", "-0", "nan", "inf", "16EiB", "0.4B", "1Mx", "0x10", "1s"})
        EXPECT_EQ(parse_size_bytes(text, SizeBase::kBinary), std::nullopt) << text;
}

TEST(Amount, APositiveDurationNeverBecomesZero) {
    EXPECT_EQ(parse_amount("0s", AmountKind::kTime), 0U);
    EXPECT_EQ(parse_amount("400us", AmountKind::kTime), std::nullopt);
    EXPECT_EQ(parse_amount("0.1s", AmountKind::kTime), 100U);
    // This many nanoseconds would not fit in 64 bits.
    EXPECT_EQ(parse_amount("365000d", AmountKind::kTime), 31'536'000'000'000U);
}

}  // namespace
}  // namespace walrus
