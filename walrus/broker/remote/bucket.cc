#include "walrus/broker/remote/bucket.h"

#include <fmt/format.h>

#include <algorithm>

#include "walrus/base/text.h"

namespace walrus::broker {
namespace {

constexpr const char* kGenerationsFolder = "generations";
constexpr std::size_t kGenerationDigits = 5;
constexpr std::size_t kIndexDigits = 15;

std::string generation_key(std::uint32_t generation) {
    return fmt::format("{}/{:05}", kGenerationsFolder, generation);
}

std::string claim_object(const BucketClaim& claim) {
    return fmt::format("Walrus cluster {:016x}\n", claim.owner);
}

Error wrong_location(const objectstore::ObjectStore& store, std::uint32_t generation) {
    return {Errc::kInvalidArgument,
            fmt::format("{} lacks the object {}, so it is not the location that this cluster has "
                        "used; give all brokers the original object_store, and mount it if it is "
                        "a directory; if the bucket is lost for good, run `walrus-cli cluster "
                        "object-store --reinitialize`",
                        store.url(), generation_key(generation))};
}

bool remove_suffix(std::string_view& text, std::string_view suffix) {
    if (!text.ends_with(suffix)) return false;
    text.remove_suffix(suffix.size());
    return true;
}

}  // namespace

std::string remote_name(cluster::ObjectId id) {
    return fmt::format("{:05}-{:015}", cluster::generation_of(id), cluster::index_of(id));
}

std::string object_key(cluster::ObjectId id) {
    return fmt::format("{}/{}", kObjectsFolder, remote_name(id));
}

std::string manifest_key(CheckpointId id) {
    return fmt::format("{}/{}.manifest", kCheckpointsFolder, remote_name(id));
}

std::string part_key(CheckpointId id, std::size_t part) {
    return fmt::format("{}/{}.part{}", kCheckpointsFolder, remote_name(id), part);
}

std::optional<RemoteName> parse_remote_name(std::string_view name) {
    constexpr std::size_t kNameBytes = kGenerationDigits + 1 + kIndexDigits;
    RemoteName parsed{.is_unfinished = remove_suffix(name, ".new")};
    if (name.size() < kNameBytes || name[kGenerationDigits] != '-') return std::nullopt;
    const auto generation = parse_number<std::uint16_t>(name.substr(0, kGenerationDigits));
    const auto index =
        parse_number<cluster::Index>(name.substr(kGenerationDigits + 1, kIndexDigits));
    if (!generation || *generation == 0 || !index || cluster::index_of(*index) != *index)
        return std::nullopt;
    parsed.id = cluster::make_object_id(*generation, *index);
    const std::string_view suffix = name.substr(kNameBytes);
    if (suffix == ".manifest")
        parsed.kind = RemoteName::Kind::kManifest;
    else if (suffix.starts_with(".part") && parse_number<std::uint32_t>(suffix.substr(5)))
        parsed.kind = RemoteName::Kind::kPart;
    else if (!suffix.empty())
        return std::nullopt;
    return parsed;
}

std::optional<BucketClaim> bucket_claim(const cluster::ClusterState& state) {
    const std::vector<std::string> words = split_words(state.note(kBucketClaimNote).text);
    if (words.size() < 2) return std::nullopt;
    return BucketClaim{parse_number<std::uint32_t>(words[0]).value_or(0),
                       parse_number<std::uint64_t>(words[1]).value_or(0)};
}

std::string encode(const BucketClaim& claim) {
    return fmt::format("{} {}", claim.generation, claim.owner);
}

Result<std::uint32_t> last_generation(objectstore::ObjectStore& store) {
    const auto names = objectstore::list_all(store, kGenerationsFolder);
    if (!names) return names.error();
    std::uint32_t last = 0;
    for (const std::string& name : *names)
        if (name.size() == kGenerationDigits)
            last = std::max(last, parse_number<std::uint32_t>(name).value_or(0));
    return last;
}

Status check_claim(objectstore::ObjectStore& store, const BucketClaim& claim) {
    const Result<std::string> found = store.get(generation_key(claim.generation), {});
    if (found && *found == claim_object(claim)) return {};
    if (found)
        return Error{Errc::kInvalidArgument,
                     fmt::format("{} belongs to another cluster; give this cluster a prefix of "
                                 "its own, or start an empty broker with "
                                 "--restore-from-object-store to take the other one over",
                                 store.url())};
    if (found.error().code != Errc::kNotFound) return found.error();
    return wrong_location(store, claim.generation);
}

Status read_object(objectstore::ObjectStore& store, cluster::ObjectId id, std::uint64_t position,
                   std::span<const MutableBytes> buffers) {
    Status status = store.read(object_key(id), position, buffers);
    if (status || status.error().code != Errc::kNotFound) return status;
    const std::uint32_t generation = cluster::generation_of(id);
    const Result<std::uint32_t> last = last_generation(store);
    if (!last) return last.error();
    return *last < generation ? wrong_location(store, generation) : status.error();
}

Status check_ownership(objectstore::ObjectStore& store, const BucketClaim& claim) {
    const Result<std::uint32_t> last = last_generation(store);
    if (!last) return last.error();
    WALRUS_RETURN_IF_ERROR(check_claim(store, claim));
    if (*last <= claim.generation) return {};
    return Error{Errc::kFenced,
                 fmt::format("another cluster was restored from {} and has generation {}, so this "
                             "cluster of generation {} no longer uploads or deletes anything; "
                             "move its clients to the restored cluster and stop it, or undo the "
                             "restore with `walrus-cli cluster object-store --take-back`",
                             store.url(), *last, claim.generation)};
}

// The first read protects the claim in a store that ignores or rejects conditional writes.
Status claim_generation(objectstore::ObjectStore& store, const BucketClaim& claim) {
    if (claim.generation > cluster::kLastGeneration)
        return Error{Errc::kResourceExhausted,
                     fmt::format("{} has been restored {} times, which is the limit", store.url(),
                                 cluster::kLastGeneration - 1)};
    const std::string key = generation_key(claim.generation);
    const Result<std::string> found = store.get(key, {});
    if (!found && found.error().code != Errc::kNotFound) return found.error();
    if (!found) {
        Status written = store.put_if_absent(key, claim_object(claim));
        if (!written && written.error().code == Errc::kUnsupported)
            written = store.put(key, claim_object(claim));
        if (!written && written.error().code != Errc::kAlreadyExists) return written;
    } else if (found->empty()) {
        // A crash during an earlier claim in a directory has left this file.
        WALRUS_RETURN_IF_ERROR(store.put(key, claim_object(claim)));
    }
    return check_claim(store, claim);
}

}  // namespace walrus::broker
