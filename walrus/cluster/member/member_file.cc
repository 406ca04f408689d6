#include "walrus/cluster/member/member_file.h"

#include "walrus/base/crc32c.h"
#include "walrus/cluster/member/field_codec.h"
#include "walrus/env/whole_file.h"

namespace walrus::member {
namespace {

constexpr std::string_view kMagic = "WMBR";
constexpr std::uint8_t kFileVersionOfClusterVersion1 = 4;
constexpr std::uint8_t kFileVersionWithoutShards = 5;
constexpr std::uint8_t kFileVersionWithShards = 6;
constexpr std::uint8_t kFileVersionWithRecoveries = 7;
constexpr std::uint8_t kFileVersion = 8;
constexpr const char* kFileName = "member";

Error damaged(const std::string& cause) {
    return {Errc::kCorruption, "member file: " + cause};
}

}  // namespace

constexpr MemberPhase last_of(MemberPhase) {
    return MemberPhase::kRecovering;
}
template <class Io>
void fields(Io& io, wire::Like<Io, StoredPlacement>& v) {
    io(v.partition, v.store, v.former);
}
template <class Io>
void fields(Io& io, wire::Like<Io, MemberFile>& v) {
    io(v.phase, v.drained, v.cluster, v.node, v.peers);
    if (io.version() >= kFileVersionWithoutShards) io(v.cluster_version);
    if (io.version() >= kFileVersionWithShards) io(v.shard_disks);
    if (io.version() >= kFileVersionWithRecoveries) io(v.recoveries);
    if (io.version() >= kFileVersion) io(v.placement);
}

std::vector<std::uint64_t> MemberFile::former_clusters() const {
    std::vector<std::uint64_t> former = {cluster};
    for (const std::uint64_t number : recoveries) former.push_back(number);
    former.pop_back();
    return former;
}

std::string encode(const MemberFile& file) {
    std::uint8_t version = kFileVersionWithoutShards;
    if (!file.shard_disks.empty()) version = kFileVersionWithShards;
    if (!file.recoveries.empty()) version = kFileVersionWithRecoveries;
    if (file.placement) version = kFileVersion;
    std::string out = std::string(kMagic) + wire::encode(version, file);
    put(out, crc32c(as_bytes(out)));
    return out;
}

Result<MemberFile> decode_member_file(std::string_view bytes) {
    constexpr std::size_t kSum = sizeof(std::uint32_t);
    if (bytes.size() < kSum) return damaged("too short");
    const std::string_view body = bytes.substr(0, bytes.size() - kSum);
    const auto sum = load_le<std::uint32_t>(as_bytes(bytes).data() + body.size());
    if (sum != crc32c(as_bytes(body))) return damaged("checksum mismatch");
    Fields fields(body);
    if (as_text(fields.take_bytes(kMagic.size())) != kMagic) return damaged("bad magic");
    const auto version = fields.take<std::uint8_t>();
    if (version == 0 || version > kFileVersion) return damaged("unsupported format version");
    MemberFile file{.of_older_build = version < kFileVersionOfClusterVersion1};
    wire::Reader reader(fields.take_rest(), version);
    reader(file);
    if (!reader.done()) return damaged("malformed fields");
    return file;
}

Result<std::optional<MemberFile>> read_member_file(env::Env& env, const std::string& directory) {
    const std::string path = env::join_path(directory, kFileName);
    const auto bytes = env::read_whole(env, path);
    if (!bytes && bytes.error().code == Errc::kNotFound) return std::optional<MemberFile>();
    if (!bytes) return bytes.error();
    Result<MemberFile> file = decode_member_file(*bytes);
    if (file) return std::optional(*std::move(file));
    return Error{file.error().code, path + ": " + file.error().message};
}

Status write_member_file(env::Env& env, const std::string& directory, const MemberFile& file) {
    WALRUS_RETURN_IF_ERROR(env.create_dirs(directory));
    return env::replace_whole(env, directory, kFileName, encode(file));
}

}  // namespace walrus::member
