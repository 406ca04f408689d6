#include "walrus/broker/remote/offloader.h"

#include <fmt/format.h>

#include <algorithm>

#include "walrus/broker/remote/extent_damage.h"

namespace walrus::broker {
namespace {

constexpr const char* kOffloadActivity = "verification of uploads";

}  // namespace

void Offloader::add(const cluster::OffloadSegments& command) {
    if (!verifying_.contains(command.topic)) queued_[command.topic] = command;
}

void Offloader::end_pass() {
    if (queued_.empty() && verifying_.empty()) remote_.forget(kOffloadActivity);
}

void Offloader::resume(std::optional<BucketClaim> claim) {
    claim_ = claim;
    while (claim_ && !core_.is_closed && !queued_.empty() &&
           running_jobs_ < remote_.options().parallel_uploads) {
        ++running_jobs_;
        jobs_.run([&remote = remote_, claim,
                   batch = take_batch()] { return verify(remote, *claim, batch); },
                  [this](const std::vector<Offload>& batch) {
                      Status status;
                      for (const Offload& offload : batch) {
                          finish(offload);
                          if (status) status = offload.status;
                      }
                      remote_.report(kOffloadActivity, status, core_.loop.now_ms());
                      core_.later([this] {
                          --running_jobs_;
                          resume(claim_);
                      });
                  });
    }
}

std::vector<Offloader::Offload> Offloader::take_batch() {
    constexpr std::size_t kOffloadsPerStep = 64;
    std::vector<Offload> batch;
    for (std::uint64_t bytes = 0; !queued_.empty() && batch.size() < kOffloadsPerStep &&
                                  bytes < 4 * remote_.options().object_bytes;) {
        const auto at = queued_.lower_bound(next_);
        const cluster::OffloadSegments command =
            queued_.extract(at == queued_.end() ? queued_.begin() : at).mapped();
        next_ = command.topic + 1;
        const cluster::Topic* const topic = core_.topic(command.topic);
        const cluster::RemoteLog* const log = core_.state().data().remote_log(command.topic);
        const cluster::Segment* const kept =
            log == nullptr ? nullptr : topic->segment(command.first_kept);
        if (kept == nullptr || log->stable_end() < kept->base) continue;
        const Offset start = topic->retained_start();
        Offload offload{.command = command,
                        .from = topic->is_remote(start) ? topic->first().base : start,
                        .to = kept->base};
        for (const cluster::Extent* extent = log->find(offload.from);
             extent != nullptr && extent->base < offload.to; extent = log->find(extent->end)) {
            offload.extents.push_back(*extent);
            bytes += extent->batch_bytes;
        }
        verifying_.insert(command.topic);
        batch.push_back(std::move(offload));
    }
    return batch;
}

std::vector<Offloader::Offload> Offloader::verify(RemoteContext& remote, const BucketClaim& claim,
                                                  std::vector<Offload> batch) {
    Status owned;
    for (Offload& offload : batch) {
        for (auto extent = offload.extents.begin();
             owned && offload.status && extent != offload.extents.end(); ++extent) {
            const Status read =
                read_back(remote, offload.command.topic, *extent, offload.from, offload.to);
            if (read) continue;
            offload.failed = *extent;
            offload.status =
                Error{read.error().code,
                      fmt::format("cannot read {} back, so its records stay on the brokers: {}",
                                  object_key(extent->object), read.error().message)};
            owned = check_claim(remote.store(), claim);  // An outage ends the whole batch.
        }
    }
    if (owned) owned = check_ownership(remote.store(), claim);
    if (!owned)
        for (Offload& offload : batch) offload = {.command = offload.command, .status = owned};
    return batch;
}

void Offloader::finish(const Offload& offload) {
    const cluster::TopicId id = offload.command.topic;
    verifying_.erase(id);
    const cluster::RemoteLog* const log = core_.state().data().remote_log(id);
    if (!claim_ || log == nullptr) return;
    // An extent that has replaced a verified one since must be read back first.
    const auto is_unchanged = [&](const cluster::Extent& verified) {
        const cluster::Extent* const now = log->find(verified.base);
        return now == nullptr || *now == verified;
    };
    if (offload.status && !std::ranges::all_of(offload.extents, is_unchanged)) return;
    if (offload.status) return core_.member->propose(offload.command, [](const auto&) {});
    const cluster::Extent* const current = log->find(offload.failed.base);
    if (!is_damage(offload.status.error()) || current == nullptr || *current != offload.failed)
        return;
    ++remote_.corrupt_reads;
    report_damage(core_, {{id, *current}});
}

}  // namespace walrus::broker
