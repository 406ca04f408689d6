// Follows a trace of calls, and builds the disk states that a crash could leave.  This code is
// pure. harness/docs/crash-points.md has the rules of the two disk models.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "harness/driver/disk_model.h"
#include "harness/resilience/crash_points/disk_image.h"
#include "harness/resilience/history/power_cut.h"

namespace walrus::harness {

// One way in which a crash treats the unsynced changes.  All kinds except kKill are power cuts.
// "Metadata" means the changes of names, and the changes of size by truncate or fallocate.
struct Crash {
    enum class Kind {
        kKill,
        kLoseAll,
        kLoseFile,      // Loses the data of `file`.
        kLoseData,      // Loses all data, and the newest `value` changes of metadata.
        kTornTail,      // Loses the last write to `file` from the offset `value`.
        kTornHead,      // Loses the last write to `file` up to the offset `value`.
        kZeroedTail,    // As kTornTail, but the file keeps its new size.
        kLoseWrite,     // Loses the unsynced write to `file` that has the index `value`.
        kZeroedFile,    // As kLoseFile, but the file keeps its new size.
        kScatter,       // Loses random sectors of `file`.  `value` is the seed.
        kKeepFile,      // Loses the data of all files except `file`.
        kLoseChange,    // Loses the change of names that has the index `value`.
        kLoseMetadata,  // Loses all metadata, but keeps the data that does not depend on it.
        kKeepAll,       // Loses only the data whose sync has failed.
    };
    Kind kind = Kind::kKill;
    std::uint64_t file = 0;
    std::uint64_t value = 0;
    bool is_at_end = false;  // A tear is at the last changed sector, or loses the newest write.

    bool tears() const { return kind >= Kind::kTornTail && kind <= Kind::kScatter; }
    // Returns true if this crash loses at least a part of what a single loss loses.
    bool includes(const Crash& single) const;
};

class ModelDisk {
public:
    // All of `image` is durable.
    ModelDisk(DiskModel model, const DiskImage& image);

    // The call must identify files by their ids.
    void apply(const DiskCall& call);
    // Returns the power cuts to try after `last`, the latest call.  Some may give the same image.
    // Their number is bounded, because they vary only the newest changes.
    std::vector<Crash> power_cuts(const DiskCall& last) const;
    // Returns the power cuts that each lose one thing, for finding the cause of a failure.
    std::vector<Crash> single_losses() const;
    DiskImage image(const Crash& crash) const;
    // Returns the disk on which the system starts again.  A kill makes nothing durable.
    ModelDisk after(const Crash& crash) const;

    DiskModel model() const { return model_; }
    std::uint64_t size_of(std::uint64_t file) const;
    // Returns the path of the file or of the oldest name that the crash affects, or "".
    std::string path_of(const Crash& crash) const;

private:
    using Name = std::pair<std::uint64_t, std::string>;  // A directory, and a name in it.
    using Names = std::map<Name, std::uint64_t>;
    struct File {
        FilePermissions permissions = {};
        std::string path = {};
        FileContent cached = {};
        FileContent durable = {};
        FileContent base = {};                // `durable` after all unsynced metadata.
        std::set<std::uint64_t> dirty = {};   // The pages that the next sync writes.
        std::set<std::uint64_t> failed = {};  // The pages that a failed sync marked as clean.
        std::vector<ByteRange> writes = {};   // The unsynced writes, oldest first.
    };
    struct NameChange {
        Name name = {};
        std::uint64_t before = 0;  // 0 means that the name does not exist.
        std::uint64_t after = 0;
    };
    // An atomic change of metadata.
    struct Change {
        std::string path = {};
        std::uint64_t file = 0;
        std::vector<NameChange> names = {};
        // The file's `base` before and after the change, if the change affects it.
        std::optional<std::pair<FileContent, FileContent>> base = {};
    };

    void change_names(const DiskCall& call);
    void write(const DiskCall& call, File& file);
    void resize(const DiskCall& call, File& file);
    void sync_file(const DiskCall& call, File& file);
    // Makes the selected changes durable, and the earlier changes that they depend on.
    void commit(const std::function<bool(const Change&)>& is_selected);
    // Returns true if a later change uses a name of the change with this index.
    bool has_dependents(std::size_t index) const;
    // Returns the most recently written files that have unsynced data.
    std::vector<std::uint64_t> unsynced_files() const;
    void add_tears(std::uint64_t id, std::vector<Crash>& cuts) const;
    Names surviving_names(const Crash& crash) const;
    FileContent surviving_content(std::uint64_t id, const Crash& crash) const;
    FileContent torn_content(const File& file, const Crash& crash) const;
    // Returns the content after all dirty pages have reached the disk.
    static FileContent written_back(const File& file);
    static void set_name(Names& names, const Name& name, std::uint64_t file);

    DiskModel model_;
    std::map<std::uint64_t, File> files_;
    Names names_;
    Names durable_names_;
    std::vector<Change> changes_;          // The unsynced metadata, oldest first.
    std::vector<std::uint64_t> unsynced_;  // The files with unsynced data, by their last write.
    bool has_failed_sync_ = false;
};

}  // namespace walrus::harness
