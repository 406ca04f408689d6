#include "walrus/broker/remote/bucket_owner.h"

#include <fmt/format.h>

#include <algorithm>

#include "walrus/base/log.h"
#include "walrus/broker/remote/restore.h"

namespace walrus::broker {
namespace {

constexpr std::string_view kChallenge = "Is the owner running?\n";
constexpr std::string_view kChallengeResponse = "The owner is running.\n";

std::string challenge_key(std::uint32_t generation) {
    return fmt::format("probes/{:016x}-owner", generation);
}

std::string writer_challenge(const BucketClaim& claim) {
    return fmt::format("Is the writer of epoch {} running?\n", claim.writer.number);
}

}  // namespace

Result<bool> is_owner_running(objectstore::ObjectStore& store, const Pause& pause) {
    constexpr int kChallengeReads = kChallengeTimeoutMs / 1'000;
    const Result<std::uint32_t> generation = last_generation(store);
    if (!generation) return generation.error();
    const std::string key = challenge_key(*generation);
    WALRUS_RETURN_IF_ERROR(store.put(key, kChallenge));
    bool is_running = false;
    for (int reads = 0; reads < kChallengeReads && !is_running; ++reads) {
        pause(1'000);
        const Result<std::string> found = store.get(key, {});
        if (!found && found.error().code != Errc::kNotFound) return found.error();
        is_running = found && *found == kChallengeResponse;
        // A simultaneous check has deleted or replaced the challenge.
        if (!is_running && (!found || *found != kChallenge))
            WALRUS_RETURN_IF_ERROR(store.put(key, kChallenge));
    }
    if (const Status removed = store.remove({key}); !removed)
        log(LogLevel::kWarn, "object store: " + removed.error().message);
    return is_running;
}

Status challenge_writer(objectstore::ObjectStore& store, const BucketClaim& claim) {
    return store.put(challenge_key(claim.generation), writer_challenge(claim));
}

Status end_writer_challenge(objectstore::ObjectStore& store, const BucketClaim& claim) {
    return store.remove({challenge_key(claim.generation)});
}

Result<bool> respond_to_challenge(objectstore::ObjectStore& store, const BucketClaim& claim) {
    const std::string key = challenge_key(claim.generation);
    const Result<std::string> found = store.get(key, {});
    if (!found && found.error().code != Errc::kNotFound) return found.error();
    if (found && *found == kChallenge) WALRUS_RETURN_IF_ERROR(store.put(key, kChallengeResponse));
    return found && *found == writer_challenge(claim);
}

Result<BucketClaim> claim_next_generation(objectstore::ObjectStore& store, const BucketClaim& own) {
    const Result<std::uint32_t> last = last_generation(store);
    if (!last) return last.error();
    const BucketClaim repeated{*last, own.owner};
    if (*last > own.generation && check_claim(store, repeated)) {
        // A clone has the same number as its original.
        const Result<bool> is_used = has_writer_epoch(store, *last);
        if (!is_used) return is_used.error();
        if (!*is_used) return repeated;
    }
    const BucketClaim claim{std::max(*last, own.generation) + 1, own.owner};
    WALRUS_RETURN_IF_ERROR(claim_generation(store, claim));
    return claim;
}

Result<std::size_t> release_earlier_generations(objectstore::ObjectStore& store,
                                                const BucketClaim& claim, bool needs_own) {
    const auto ids = list_checkpoints(store);
    if (!ids) return ids.error();
    WALRUS_RETURN_IF_ERROR(check_ownership(store, claim));
    std::vector<std::string> keys;
    for (const CheckpointId id : *ids)
        if (cluster::generation_of(id) < claim.generation) keys.push_back(manifest_key(id));
    if (needs_own && !keys.empty() && keys.size() == ids->size())
        return Error{Errc::kInvalidArgument,
                     "cannot release the earlier generations: they have the only checkpoints; run "
                     "`walrus-cli cluster checkpoint` first"};
    WALRUS_RETURN_IF_ERROR(objectstore::remove_all(store, keys));
    return keys.size();
}

}  // namespace walrus::broker
