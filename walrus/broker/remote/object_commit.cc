#include "walrus/broker/remote/object_commit.h"

#include <memory>
#include <utility>

#include "walrus/broker/mutants.h"
#include "walrus/broker/outcomes.h"

namespace walrus::broker {
namespace {

class ObjectCommit : public std::enable_shared_from_this<ObjectCommit> {
public:
    ObjectCommit(Core& core, member::Jobs& jobs, const BucketClaim& claim, std::string bytes,
                 cluster::CommitObject command, std::function<void(Result<cluster::ObjectId>)> done)
        : core_(core),
          jobs_(jobs),
          claim_(claim),
          bytes_(std::make_shared<const std::string>(std::move(bytes))),
          command_(std::move(command)),
          done_(std::move(done)) {}

    void reserve() {
        core_.member->propose(cluster::ReserveObject{claim_.generation},
                              [self = shared_from_this()](const Applied& result) {
                                  if (!self->is_closed()) self->upload(result);
                              });
    }

private:
    using Applied = Result<cluster::CommandResult>;

    bool is_closed() const { return alive_.expired() || core_.is_closed; }

    void upload(const Applied& reserved) {
        if (!reserved) return done_(reserved.error());
        if (!reserved->applied())
            return done_(command_error("cannot reserve an object", reserved->outcome));
        command_.object = cluster::make_object_id(claim_.generation, reserved->index);
        command_.size_bytes = static_cast<std::uint32_t>(bytes_->size());
        for (cluster::RemoteAppend& append : command_.appends)
            for (cluster::Extent& extent : append.extents) extent.object = command_.object;
        if (!core_.state().has(cluster::Feature::kExtentChecksums) &&
            !mutant_on(Mutant::kNewFormatTooEarly))
            remove_checksums();
        // The claim proves that the object has not landed beside an unmounted directory.
        auto put = [&store = core_.options.remote->store(), key = object_key(command_.object),
                    bytes = std::move(bytes_), claim = claim_,
                    is_rewrite = !command_.moves.empty()]() -> Status {
            WALRUS_RETURN_IF_ERROR(write_once(store, key, *bytes));
            // A rewritten object can become the only copy of its records.
            if (is_rewrite) {
                const Result<std::string> stored = store.get(key, {});
                if (!stored) return stored.error();
                if (*stored != *bytes)
                    return Error{Errc::kCorruption, key + " differs from what was written"};
                return check_ownership(store, claim);
            }
            return check_claim(store, claim);
        };
        jobs_.run(std::move(put), [self = shared_from_this()](Status uploaded) {
            if (!uploaded && !mutant_on(Mutant::kFailedUploadCommitted))
                self->command_ = {.object = self->command_.object};
            self->uploaded_ = std::move(uploaded);
            self->commit();
        });
    }

    void remove_checksums() {
        for (cluster::RemoteAppend& append : command_.appends)
            for (cluster::Extent& extent : append.extents) extent.checksum = 0;
        for (cluster::ExtentMove& move : command_.moves)
            if (move.trimmed) move.trimmed->checksum = 0;
    }

    // A repetition of a command that was applied finds the reservation gone, and changes nothing.
    void commit() {
        constexpr std::uint64_t kCommitRetryMs = 500;
        if (is_closed()) return;
        core_.member->propose(command_, [self = shared_from_this()](const Applied& result) {
            if (self->is_closed()) return;
            if (!result && result.error().code != Errc::kTooLarge)
                return self->core_.later([self] { self->commit(); }, kCommitRetryMs);
            if (!result) return self->done_(result.error());
            if (!self->uploaded_) return self->done_(self->uploaded_.error());
            if (result->outcome == cluster::Outcome::kInvalid)
                return self->done_(command_error("cannot commit an object", result->outcome));
            self->done_(self->command_.object);
        });
    }

    Core& core_;
    const std::weak_ptr<const void> alive_ = core_.alive;
    member::Jobs& jobs_;
    const BucketClaim claim_;
    std::shared_ptr<const std::string> bytes_;  // The worker thread takes and frees them.
    cluster::CommitObject command_;
    const std::function<void(Result<cluster::ObjectId>)> done_;
    Status uploaded_;
};

}  // namespace

void commit_object(Core& core, member::Jobs& jobs, const BucketClaim& claim, std::string bytes,
                   cluster::CommitObject command,
                   std::function<void(Result<cluster::ObjectId>)> done) {
    std::make_shared<ObjectCommit>(core, jobs, claim, std::move(bytes), std::move(command),
                                   std::move(done))
        ->reserve();
}

}  // namespace walrus::broker
