#include "walrus/broker/remote/object_rewrite.h"

#include <fmt/format.h>

#include <utility>

#include "walrus/broker/remote/object_commit.h"
#include "walrus/broker/remote/object_format.h"

namespace walrus::broker {
namespace {

struct SparseObject {
    std::shared_ptr<const std::string> bytes;
    std::vector<FooterEntry> entries;
};

Result<SparseObject> download_sparse(objectstore::ObjectStore& store, cluster::ObjectId id) {
    Result<std::string> bytes = store.get(object_key(id), {});
    if (!bytes) return bytes.error();
    auto entries = decode_footer(*bytes);
    if (!entries) return entries.error();
    return SparseObject{std::make_shared<const std::string>(*std::move(bytes)),
                        *std::move(entries)};
}

class ObjectRewrite : public std::enable_shared_from_this<ObjectRewrite> {
public:
    ObjectRewrite(Core& core, member::Jobs& jobs, const BucketClaim& claim,
                  std::vector<cluster::ObjectId> objects, RewriteCallback done)
        : core_(core),
          remote_(*core.options.remote),
          jobs_(jobs),
          claim_(claim),
          objects_(std::move(objects)),
          done_(std::move(done)),
          builder_(remote_.options().object_bytes / 2) {}

    void download_next() {
        if (objects_.empty() || builder_.size_bytes() >= remote_.options().object_bytes / 4 ||
            builder_.extent_count() >= kExtentsPerObject)
            return commit();
        const cluster::ObjectId id = objects_.back();
        objects_.pop_back();
        jobs_.run([&store = remote_.store(), id] { return download_sparse(store, id); },
                  [weak = weak_from_this(), id](const Result<SparseObject>& object) {
                      const auto self = weak.lock();
                      if (self == nullptr) return;
                      self->note(id, object ? self->copy(id, *object) : object.error());
                      self->download_next();
                  });
    }

private:
    Status copy(cluster::ObjectId id, const SparseObject& object) {
        for (const FooterEntry& entry : object.entries) {
            const cluster::RemoteLog* const log = core_.state().data().remote_log(entry.topic);
            const cluster::Extent* const live =
                log == nullptr ? nullptr : log->find(entry.extent.base);
            if (live == nullptr || live->object != id || live->position != entry.extent.position ||
                builder_.extent_count() >= kExtentsPerObject)
                continue;
            const std::string_view all = *object.bytes;
            const std::string_view bytes =
                all.substr(std::min<std::size_t>(all.size(), live->position), live->size_bytes());
            WALRUS_RETURN_IF_ERROR(verify_extent(bytes, entry.topic, *live));
            command_.moves.push_back({entry.topic, *live, builder_.copy_extent(entry, bytes)});
        }
        return {};
    }

    void note(cluster::ObjectId id, const Status& status) {
        if (status) return;
        const Errc code = status.error().code;
        const auto known = core_.state().data().objects.find(id);
        if (known == core_.state().data().objects.end() || known->second.released != 0) return;
        if (code == Errc::kNotFound || code == Errc::kCorruption)
            ++remote_.corrupt_reads;
        else
            objects_.clear();  // The store has an outage.
        status_ = Error{code, fmt::format("cannot rewrite the object {}: {}", object_key(id),
                                          status.error().message)};
    }

    void commit() {
        if (command_.moves.empty()) return done_(std::move(objects_), status_);
        commit_object(core_, jobs_, claim_, std::move(builder_).finish(), std::move(command_),
                      [weak = weak_from_this()](const Result<cluster::ObjectId>& id) {
                          const auto self = weak.lock();
                          if (self == nullptr) return;
                          if (!id) return self->done_({}, id.error());
                          self->done_(std::move(self->objects_), self->status_);
                      });
    }

    Core& core_;
    RemoteContext& remote_;
    member::Jobs& jobs_;
    const BucketClaim claim_;
    std::vector<cluster::ObjectId> objects_;
    const RewriteCallback done_;
    ObjectBuilder builder_;
    cluster::CommitObject command_;
    Status status_;
};

}  // namespace

// The footer entry of the smallest extent, with the longest name, is less than three times its
// size.
bool is_sparse(const cluster::StoredObject& object) {
    return std::uint64_t{object.live_bytes} * 4 < object.size_bytes;
}

std::shared_ptr<const void> rewrite_objects(Core& core, member::Jobs& jobs,
                                            const BucketClaim& claim,
                                            std::vector<cluster::ObjectId> objects,
                                            RewriteCallback done) {
    const auto rewrite =
        std::make_shared<ObjectRewrite>(core, jobs, claim, std::move(objects), std::move(done));
    rewrite->download_next();
    return rewrite;
}

}  // namespace walrus::broker
