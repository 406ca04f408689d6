// The checkpoint: what a start needs to know of each replica, so that it reads only the end of the
// WAL.  It is derived data.  A replica without a valid entry is restored from its stream.
//
// The file is a journal, to which each checkpoint appends the replicas that have changed.  The
// stored format is in walrus/spec/replica_store.md.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "walrus/base/result.h"
#include "walrus/cluster/segments/replica.h"
#include "walrus/cluster/store/copy_index.h"
#include "walrus/cluster/store/record.h"
#include "walrus/cluster/store/stream_name.h"
#include "walrus/env/env.h"
#include "walrus/wal/journal_file.h"

namespace walrus::replica_store {

class CopyLog;

inline constexpr std::string_view kCheckpointFile = "checkpoint-journal";
// Earlier releases rewrite this file as a whole.  This release only reads it.
inline constexpr std::string_view kVersion1CheckpointFile = "checkpoint";

enum class SavedState : std::uint8_t {
    kActive = 1,
    kRetired = 2,  // `trusted` is the end of the replica.  There are no producers and no tail.
    kRemoved = 3,  // Only `stream` is set.
};

// A copy as the records of its stream before `upto` have left it.
struct SavedCopy {
    SavedState state = SavedState::kActive;
    StreamName stream = {};
    Offset upto = {};
    cluster::Epoch promised = {};
    // These three as in RestoredReplica.
    cluster::Mark trusted = {};
    std::string producers = {};  // ProducerTable::encode().
    std::vector<cluster::BatchHeader> tail = {};
    CopyIndex index = {};

    bool operator==(const SavedCopy&) const = default;
};

// Appends the journal entry of `copy` to `entries`.
void add_entry(std::string& entries, const SavedCopy& copy);

// The entries that one checkpoint adds to the journal.
struct Checkpoint {
    std::vector<std::shared_ptr<const std::string>> entries = {};  // Each holds several entries.
    std::vector<const CopyLog*> unsynced = {};  // These WALs have to be synced first.
    bool may_compact = true;                    // False while the broker is stopping.
    bool drops_version1 = false;                // The file of version 1 is no longer needed.
};

// Thread-safe.  `env` must outlive it.
class CheckpointFile {
public:
    using Visit = std::function<void(SavedCopy)>;

    // The journal is compacted when it has twice its last compacted size, plus `slack_bytes`.
    CheckpointFile(env::Env& env, std::string directory, Identity identity,
                   std::uint64_t slack_bytes);

    // Visits the entries in order, up to the first one that is torn or corrupt.  A later entry of a
    // replica supersedes the earlier ones.  A missing file has no entries.  After an error, the
    // caller must call remove() before write().
    Status read(const Visit& visit);
    // Visits the entries of the file of version 1, up to an error.  Returns false if it is missing.
    Result<bool> read_version1(const Visit& visit) const;
    // Adds the entries durably.  After a failure, the call may be repeated.
    Status write(const Checkpoint& checkpoint);
    // Counts one more part of the store.  The file of version 1 stays until all parts drop it.
    void add_part();
    // Deletes both files, so that no later start finds them.
    Status remove();

private:
    std::string header() const;
    // Visits the bodies of the entries for replicas.  kCorruption: the header is not this store's.
    Status scan(const wal::JournalFile::Visit& visit);
    // Rewrites the journal with only the latest entry of each replica that still exists.
    Status compact();
    Status remove_version1();

    env::Env& env_;
    const std::string directory_;
    const Identity identity_;
    const std::uint64_t slack_bytes_;
    std::mutex mutex_;
    wal::JournalFile journal_;
    bool is_removed_ = false;
    std::uint32_t version1_users_ = 1;
    std::uint64_t scanned_bytes_ = 0;    // The end of the last entry that scan() has found.
    std::uint64_t compacted_bytes_ = 0;  // The size of the journal after its last compaction.
};

}  // namespace walrus::replica_store
