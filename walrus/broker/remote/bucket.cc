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

// The name alone records an epoch, so this works without conditional writes.  Names sort like the
// epochs, and after the claim of their generation.
std::string epoch_name(const BucketClaim& claim) {
    return fmt::format("{:05}-{:015}-{:016x}", claim.generation, claim.writer.number,
                       claim.writer.boot);
}

std::uint32_t last_generation_in(const std::vector<std::string>& names) {
    std::uint32_t last = 0;
    for (const std::string& name : names)
        if (name.size() == kGenerationDigits)
            last = std::max(last, parse_number<std::uint32_t>(name).value_or(0));
    return last;
}

struct ListedEpochs {
    bool has_own = false;
    std::vector<std::string> earlier_keys = {};
};

// Fails with kFenced if a listing of the generations has a later generation, a later epoch, or the
// same epoch of another cluster.
Result<ListedEpochs> check_listed_epochs(const objectstore::ObjectStore& store,
                                         const BucketClaim& claim,
                                         const std::vector<std::string>& names) {
    if (const std::uint32_t last = last_generation_in(names); last > claim.generation)
        return Error{
            Errc::kFenced,
            fmt::format("another cluster was restored from {} and has generation {}, so this "
                        "cluster of generation {} no longer uploads or deletes anything; "
                        "move its clients to the restored cluster and stop it, or undo the "
                        "restore with `walrus-cli cluster object-store --take-back`",
                        store.url(), last, claim.generation)};
    if (claim.is_clone) return clone_error(store);
    constexpr std::size_t kEpochBytes = kGenerationDigits + 1 + kIndexDigits;
    const std::string own = epoch_name(claim);
    ListedEpochs listed;
    for (const std::string& name : names) {
        if (name.size() < own.size() || !parse_remote_name(name.substr(0, kEpochBytes))) continue;
        if (name.starts_with(own))
            listed.has_own = true;
        else if (name.compare(0, kEpochBytes, own, 0, kEpochBytes) < 0)
            listed.earlier_keys.push_back(fmt::format("{}/{}", kGenerationsFolder, name));
        else if (name.compare(0, kEpochBytes, own, 0, kEpochBytes) == 0)
            return clone_error(store);
        else  // A paused broker also finds the epoch of its own cluster's next controller.
            return Error{Errc::kFenced, fmt::format("{} (ignore this if the controller has just "
                                                    "changed, and the error does not recur)",
                                                    clone_error(store).message)};
    }
    return listed;
}

// Of two clusters that record the same epoch, at least one finds the other in this listing.
Status record_epoch(objectstore::ObjectStore& store, const BucketClaim& claim) {
    // The write can fail because another broker of this cluster makes it too.
    Status written =
        store.put(fmt::format("{}/{}", kGenerationsFolder, epoch_name(claim)), claim_object(claim));
    const auto names = objectstore::list_all(store, kGenerationsFolder);
    if (!names) return names.error();
    const Result<ListedEpochs> listed = check_listed_epochs(store, claim, *names);
    if (!listed) return listed.error();
    if (listed->has_own) return objectstore::remove_all(store, listed->earlier_keys);
    if (!written) return written;
    return Error{Errc::kIo, fmt::format("cannot record a writer epoch in {}: the listing lacks a "
                                        "new object; use a strongly consistent store",
                                        store.url())};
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
    const auto number = [&](std::size_t at) {
        return at < words.size() ? parse_number<std::uint64_t>(words[at]).value_or(0) : 0;
    };
    return BucketClaim{parse_number<std::uint32_t>(words[0]).value_or(0),
                       number(1),
                       {number(2), number(3), number(4)},
                       number(5) != 0};
}

std::string encode(const BucketClaim& claim) {
    if (claim.writer.number == 0) return fmt::format("{} {}", claim.generation, claim.owner);
    return fmt::format("{} {} {} {} {} {:d}", claim.generation, claim.owner, claim.writer.number,
                       claim.writer.boot, claim.writer.term, claim.is_clone);
}

Error clone_error(const objectstore::ObjectStore& store) {
    return {Errc::kFenced,
            fmt::format("cannot write to {}: the data directories were copied, and the cluster on "
                        "the other copy owns the object store, so this cluster uploads and deletes "
                        "nothing; start a clone with object_store_read_only, or, if this is the "
                        "cluster to keep, stop the other one and run `walrus-cli cluster "
                        "object-store --take-back`",
                        store.url())};
}

Status write_once(objectstore::ObjectStore& store, const std::string& key, std::string_view bytes) {
    Status written = store.put_if_absent(key, bytes);
    if (!written && written.error().code == Errc::kUnsupported) return store.put(key, bytes);
    if (written || written.error().code != Errc::kAlreadyExists) return written;
    // An earlier attempt of the same request may have succeeded.
    const Result<std::string> stored = store.get(key, {});
    if (!stored) return stored.error();
    return *stored == bytes ? Status() : clone_error(store);
}

Result<bool> has_writer_epoch(objectstore::ObjectStore& store, std::uint32_t generation) {
    const auto names = objectstore::list_all(store, kGenerationsFolder);
    if (!names) return names.error();
    const std::string prefix = fmt::format("{:05}-", generation);
    return std::ranges::any_of(*names,
                               [&](const std::string& name) { return name.starts_with(prefix); });
}

Result<std::uint32_t> last_generation(objectstore::ObjectStore& store) {
    const auto names = objectstore::list_all(store, kGenerationsFolder);
    if (!names) return names.error();
    return last_generation_in(*names);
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
    const auto names = objectstore::list_all(store, kGenerationsFolder);
    if (!names) return names.error();
    WALRUS_RETURN_IF_ERROR(check_claim(store, claim));
    const Result<ListedEpochs> listed = check_listed_epochs(store, claim, *names);
    if (!listed) return listed.error();
    return listed->has_own || claim.writer.number == 0 ? Status() : record_epoch(store, claim);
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
        // With kBusy, a crash during an earlier claim has left a temporary file.
        if (!written &&
            (written.error().code == Errc::kUnsupported || written.error().code == Errc::kBusy))
            written = store.put(key, claim_object(claim));
        if (!written && written.error().code != Errc::kAlreadyExists) return written;
    } else if (found->empty()) {
        // A crash during an earlier claim in a directory has left this file.
        WALRUS_RETURN_IF_ERROR(store.put(key, claim_object(claim)));
    }
    return check_claim(store, claim);
}

}  // namespace walrus::broker
