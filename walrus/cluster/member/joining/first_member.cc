#include "walrus/cluster/member/joining/first_member.h"

#include <utility>

#include "walrus/cluster/member/settings.h"
#include "walrus/cluster/metadata/snapshot_codec.h"
#include "walrus/env/env.h"

namespace walrus::member {
namespace {

// The file of the member that is being made; of an earlier try, if there was one.
Result<MemberFile> begin(const MemberOptions& options) {
    WALRUS_RETURN_IF_ERROR(check(options));
    const Result<std::optional<MemberFile>> found =
        read_member_file(*options.env, options.directory);
    if (!found) return found.error();
    if (*found) {
        const bool is_ours =
            (*found)->phase == MemberPhase::kBootstrapping && (*found)->node == options.id;
        if (is_ours) return **found;
        return Error{Errc::kAlreadyExists, options.directory + ": contains broker " +
                                               std::to_string((*found)->node) +
                                               " already; use another directory"};
    }
    WALRUS_RETURN_IF_ERROR(expect_unused(options));
    MemberFile file{.phase = MemberPhase::kBootstrapping, .node = options.id};
    while (file.cluster == 0) file.cluster = options.random->next();
    WALRUS_RETURN_IF_ERROR(write_member_file(*options.env, options.directory, file));
    return file;
}

Status make_stores(const MemberOptions& options, const MemberFile& file,
                   const MakeFirstContent& make) {
    const raft_storage::Options raft = raft_store_options(options, file.cluster);
    const replica_store::Options replicas = replica_store_options(options, file.cluster);
    // Nobody has been told anything of what an earlier try has left.
    WALRUS_RETURN_IF_ERROR(env::remove_files(*options.env, raft.directory));
    WALRUS_RETURN_IF_ERROR(env::remove_files(*options.env, replicas.directory));
    auto store = replica_store::ReplicaStore::open(replicas);
    if (!store) return std::move(store).error();
    const Result<FirstContent> content = make({options.id, (*store)->disk()});
    if (!content) return content.error();
    if (const auto fault = cluster::fault_of(content->metadata))
        return Error{Errc::kInvalidArgument, "first content: " + *fault};
    WALRUS_RETURN_IF_ERROR((*store)->adopt(content->records));
    WALRUS_RETURN_IF_ERROR((*store)->close());
    const std::string snapshot = cluster::encode(content->metadata);
    return raft_storage::Storage::format(
        raft, {.voters = {options.id}},
        {.index = content->metadata.applied_index, .snapshot = snapshot});
}

}  // namespace

Status make_first_member(const MemberOptions& given, const MakeFirstContent& make) {
    const MemberOptions options = with_real_seams(given);
    Result<MemberFile> file = begin(options);
    if (!file) return std::move(file).error();
    const Status made = make ? make_stores(options, *file, make)
                             : format_raft_store(options, file->cluster, {.voters = {options.id}});
    if (!made) return made;
    file->phase = MemberPhase::kMade;
    file->cluster_version = options.max_cluster_version;
    return write_member_file(*options.env, options.directory, *file);
}

}  // namespace walrus::member
