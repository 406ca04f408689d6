#include "walrus/broker/remote/object_format.h"

#include <gtest/gtest.h>

#include "walrus/base/test_hex.h"
#include "walrus/broker/remote/checkpoint_format.h"
#include "walrus/records/batch_copy.h"

namespace walrus::broker {
namespace {

struct BuiltObject {
    std::string bytes;
    cluster::Extent extent;
};

BuiltObject build_small_object() {
    ObjectBuilder builder(0);
    builder.begin_extent(3, Offset{6});
    std::string batch = records::gap_batch(5, 2);
    records::place_batch(std::as_writable_bytes(std::span(batch)), 5, 4);
    builder.add_batch(*records::RecordBatchView::parse(as_bytes(batch)));
    builder.add_aborted({{9, Offset{6}, Offset{8}}, {9, Offset{2}, Offset{8}}});
    const cluster::Extent extent = builder.end_extent("t", true, 0x11);
    return {std::move(builder).finish(), extent};
}

TEST(ObjectFormat, TheBytesAreThoseOfTheSpecification) {
    const BuiltObject object = build_small_object();
    EXPECT_EQ(
        to_hex(object.bytes.substr(object.extent.batch_bytes)),
        "0103000000000000000500000000000000"  // index: version, partition, base offset
        "010000000700000000000000000000003d000000661f2884ffffffffffffffff"  // one block
        "01000000090000000000000002000000000000000800000000000000"          // one aborted range
        "a5dc2fc3"                                                          // CRC-32C
        "010100000003000000000000000100000074"  // footer: version, one extent, partition, name
        "050000000000000007000000000000000000000000000000"  // base, end, object
        "000000003d0000005100000004000000"                  // position, sizes, leader epoch
        "ffffffffffffffff110000000000000001"                // latest timestamp, upload time, stable
        "4edcf0074f000000574f424a"                          // CRC-32C, size of the footer, magic
    );
    EXPECT_EQ(
        to_hex(encode(Manifest{cluster::make_object_id(1, 2), 3, 4, 5, {{6, 7}}, "e"})),

        "010200000000000100030000000000000004000000000000000500000000000000"  // version, id, time,
                                                                              // next ids
        "01000000060000000000000007000000"                                    // one part
        "010000006573498971"                                                  // entries, CRC-32C
    );
}

TEST(ObjectFormat, AManifestOfFormat2HasTheseBytes) {
    const Manifest manifest{
        cluster::make_object_id(1, 2), 3, 4, 5, {}, "e", 2, 6, 7, 8, 9, {{"t", "r"}}};
    EXPECT_EQ(to_hex(encode(manifest)),
              "020200000000000100030000000000000004000000000000000500000000000000"
              "000000000100000065"  // no parts, the entries
              "0600000000000000070000000000000008000000000000000900000000000000"
              "0100000001000000740100000072025ec3f0");  // one incomplete partition, CRC-32C
}

TEST(ObjectFormat, AnExtentStartsWithItsFirstBatch) {
    const BuiltObject object = build_small_object();
    EXPECT_EQ(object.extent.base, Offset{5});
    EXPECT_EQ(object.extent.end, Offset{7});
    EXPECT_EQ(object.extent.checksum, 0xc32fdca5);
    cluster::Extent in_footer = object.extent;
    in_footer.checksum = 0;
    EXPECT_EQ(decode_footer(object.bytes)->at(0).extent, in_footer);
}

TEST(ObjectFormat, AnExtentOfFormat3EndsWithItsChecksum) {
    const CheckpointPartition partition{.extents = {{{.origin = 1, .checksum = 2}, 3}}};
    std::string bytes;
    append_entry(bytes, partition, kCheckpointFormat3);
    EXPECT_NE(to_hex(bytes).find("01000000000000000200000003000000"), std::string::npos);
    const auto entries = decode_entries(bytes, kCheckpointFormat3);
    EXPECT_EQ(std::get<CheckpointPartition>(entries->at(0)).extents.at(0).extent.checksum, 2U);
}

TEST(ObjectFormat, EveryFlippedBitAndEveryCutIsDetected) {
    const BuiltObject object = build_small_object();
    const auto is_accepted = [&](std::string_view bytes, cluster::TopicId topic = 3) {
        return verify_extent(bytes.substr(0, object.extent.size_bytes()), topic, object.extent) &&
               decode_footer(bytes);
    };
    ASSERT_TRUE(is_accepted(object.bytes));
    EXPECT_FALSE(is_accepted(object.bytes, 4));
    for (std::size_t i = 0; i < object.bytes.size(); ++i) {
        std::string changed = object.bytes;
        changed[i] ^= 0x10;
        EXPECT_FALSE(is_accepted(changed)) << i;
        EXPECT_FALSE(is_accepted(object.bytes.substr(0, i))) << i;
    }
}

TEST(BucketKeys, OnlyNamesThatWalrusWritesAreRecognized) {
    const cluster::ObjectId id = cluster::make_object_id(2, 4711);
    EXPECT_EQ(manifest_key(id), "checkpoints/00002-000000000004711.manifest");
    EXPECT_EQ(parse_remote_name("00002-000000000004711")->id, id);
    EXPECT_TRUE(parse_remote_name("00002-000000000004711.part3.new")->is_unfinished);
    for (const char* name :
         {"", "notes.txt", "00002-000000000004711.bak", "00002-4711", "00000-000000000004711",
          "99999-000000000004711", "00002-999999999999999", "00002-000000000004711/x"})
        EXPECT_FALSE(parse_remote_name(name)) << name;
}

}  // namespace
}  // namespace walrus::broker
