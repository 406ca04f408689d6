#include "walrus/node/remote/checkpoint_verification.h"

#include <algorithm>
#include <map>

#include "walrus/broker/remote/checkpoint_reader.h"
#include "walrus/broker/remote/checkpoint_writer.h"
#include "walrus/broker/remote/extent_damage.h"
#include "walrus/broker/remote/remote_context.h"
#include "walrus/node/admin/admin_json.h"

namespace walrus::node {
namespace {

constexpr std::size_t kParallelVerifiedExtents = 4;
constexpr std::size_t kMaxListedDamage = 1'000;

// Used on the main loop, except where a method says that it blocks.  Its jobs keep it alive.
class Verification : public std::enable_shared_from_this<Verification> {
public:
    Verification(BucketOperationPtr operation, broker::MainCore& core,
                 const CheckpointSource& source, bool is_presence_only)
        : operation_(std::move(operation)),
          core_(core),
          source_(source),
          is_presence_only_(is_presence_only),
          last_(broker::last_checkpoint(core.state().data())) {}

    void start(std::optional<broker::CheckpointId> wanted) {
        operation_->run([this, wanted] { return load(wanted); },
                        [this, self = shared_from_this()](std::uint64_t size_bytes) {
                            operation_->progress.total = size_bytes;
                            is_presence_only_ ? list_objects("") : download();
                        });
    }

private:
    struct NeededExtent {
        cluster::TopicId topic = 0;
        cluster::Extent extent = {};
        Offset from = {};
        Offset to = {};
    };
    // The names of a page of objects have been compared with the extents.
    struct ComparedPage {
        std::uint64_t size_bytes = 0;
        std::string last_name = {};
    };

    // Reads the checkpoint, and returns the size of its extents.  Blocks.
    Result<std::uint64_t> load(std::optional<broker::CheckpointId> wanted) {
        const Result<broker::CheckpointId> id = source_.find(wanted);
        if (!id) return id.error();
        id_ = *id;
        Result<broker::Manifest> manifest = broker::read_manifest(source_.store, id_);
        if (manifest && last_ && last_->id == id_ && last_->wall_ms != manifest->wall_ms)
            manifest = Error{Errc::kCorruption,
                             "the manifest is not the one that this cluster wrote under its key"};
        const auto visit = [this](const broker::CheckpointEntry& entry) {
            if (const auto* const partition = std::get_if<broker::CheckpointPartition>(&entry))
                add(*partition);
        };
        const Status read =
            manifest ? broker::for_each_entry(source_.store, *manifest, visit) : manifest.error();
        if (read) {
            document_ = manifest_json(*manifest);
        } else if (broker::is_damage(read.error())) {
            document_ = {{"name", broker::remote_name(id_)},
                         {"state", "unreadable"},
                         {"error", read.error().message}};
            extents_.clear();
        } else {
            return store_unavailable(read.error());
        }
        std::ranges::stable_sort(extents_, {}, [](const auto& each) { return each.extent.object; });
        std::uint64_t objects = 0;
        std::uint64_t size_bytes = 0;
        for (std::size_t i = 0; i < extents_.size(); ++i) {
            if (i == 0 || extents_[i].extent.object != extents_[i - 1].extent.object) ++objects;
            size_bytes += extents_[i].extent.size_bytes();
        }
        document_.update({{"location", source_.store.url()},
                          {"presence_only", is_presence_only_},
                          {"partitions", names_.size()},
                          {"objects", objects},
                          {"size_bytes", size_bytes}});
        return size_bytes;
    }

    // Adds the extents that have records of the partition.
    void add(const broker::CheckpointPartition& partition) {
        names_[partition.id] = partition.name;
        for (const broker::CheckpointExtent& each : partition.extents) {
            const Offset from = std::max(each.extent.base, partition.start);
            const Offset to = std::min(each.extent.end, partition.end);
            if (from < to) extents_.push_back({partition.id, each.extent, from, to});
        }
    }

    // Counts a damaged extent, and keeps the first ones for the report.
    void add_damage(std::size_t number, const Error& error) {
        if (++damaged_count_ <= kMaxListedDamage) damage_.emplace(number, error);
    }

    // Checks the presence of the objects whose names follow `after`.
    void list_objects(const std::string& after) {
        if (next_ == extents_.size()) return conclude();
        operation_->run([this, after] { return compare_page(after); },
                        [this, self = shared_from_this()](const ComparedPage& page) {
                            operation_->progress.done += page.size_bytes;
                            list_objects(page.last_name);
                        });
    }

    // Blocks.  No other job of this verification runs meanwhile.
    Result<ComparedPage> compare_page(const std::string& after) {
        const auto page = source_.store.list(broker::kObjectsFolder, after);
        if (!page) return store_unavailable(page.error());
        ComparedPage compared{.last_name = page->has_more ? page->names.back() : ""};
        for (; next_ < extents_.size(); ++next_) {
            const std::string name = broker::remote_name(extents_[next_].extent.object);
            if (page->has_more && name > compared.last_name) break;
            compared.size_bytes += extents_[next_].extent.size_bytes();
            if (!std::ranges::binary_search(page->names, name))
                add_damage(next_, {Errc::kNotFound, "the listing lacks the object"});
        }
        return compared;
    }

    // Starts the next downloads, or concludes after the last one.
    void download() {
        if (next_ == extents_.size() && downloads_ == 0) return conclude();
        while (next_ < extents_.size() && downloads_ < kParallelVerifiedExtents) {
            const std::size_t number = next_++;
            ++downloads_;
            using Damage = std::optional<Error>;
            const auto read = [&remote = *core_.options.remote,
                               needed = extents_[number]]() -> Result<Damage> {
                const Status status =
                    broker::read_back(remote, needed.topic, needed.extent, needed.from, needed.to);
                if (status) return Damage();
                if (broker::is_damage(status.error())) return Damage(status.error());
                return store_unavailable(status.error());
            };
            operation_->run(read, [this, self = shared_from_this(), number](const Damage& damage) {
                --downloads_;
                operation_->progress.done += extents_[number].extent.size_bytes();
                if (damage) add_damage(number, *damage);
                download();
            });
        }
    }

    // Reports the damage to the cluster, and finishes the operation.
    void conclude() {
        operation_->run(
            [this] { return write_result(); },
            [this, self = shared_from_this()](std::string result) {
                std::vector<broker::PartitionExtent> damaged;
                damaged.reserve(damage_.size());
                for (const auto& [number, error] : damage_)
                    damaged.push_back({extents_[number].topic, extents_[number].extent});
                if (damaged.empty()) return operation_->finish(std::move(result));
                // A checkpoint that the operator requests next must know of the damage.
                broker::report_damage(core_, damaged, [operation = operation_, result] {
                    operation->finish(result);
                });
            });
    }

    // Returns the result document.  Blocks.
    Result<std::string> write_result() {
        const bool is_intact = damage_.empty() && !document_.contains("error");
        // The objects of a checkpoint that has expired meanwhile were deleted rightly.
        if (!is_intact)
            if (const auto found = source_.find(id_); !found) return found.error();
        document_["intact"] = is_intact;
        document_["damaged_extents"] = damaged_count_;
        auto& list = document_["damage"] = nlohmann::ordered_json::array();
        for (const auto& [number, error] : damage_) {
            const NeededExtent& needed = extents_[number];
            list.push_back({{"object", broker::object_key(needed.extent.object)},
                            {"problem", error.code == Errc::kNotFound ? "missing" : "corrupt"},
                            {"partition", names_.at(needed.topic)},
                            {"first_offset", needed.from.value},
                            {"last_offset", needed.to.value - 1},
                            {"error", error.message}});
        }
        names_.clear();  // This keeps the work of freeing them off the loop.
        return json_document(document_);
    }

    const BucketOperationPtr operation_;
    broker::MainCore& core_;
    const CheckpointSource source_;
    const bool is_presence_only_;
    const std::optional<broker::LastCheckpoint> last_;
    broker::CheckpointId id_ = 0;
    nlohmann::ordered_json document_;
    std::map<cluster::TopicId, std::string> names_;
    std::vector<NeededExtent> extents_;  // By object.
    std::size_t next_ = 0;
    std::size_t downloads_ = 0;
    std::uint64_t damaged_count_ = 0;
    std::map<std::size_t, Error> damage_;  // By position in `extents_`.
};

}  // namespace

void verify_checkpoint(const BucketOperationPtr& operation, broker::MainCore& core,
                       const CheckpointSource& source, std::optional<broker::CheckpointId> wanted,
                       bool is_presence_only) {
    std::make_shared<Verification>(operation, core, source, is_presence_only)->start(wanted);
}

}  // namespace walrus::node
