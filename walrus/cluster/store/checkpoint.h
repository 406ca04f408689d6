// Checkpoint: what a start needs to know of each copy, so that it reads the end of the log only.
//
// It follows from the log and is never believed over it: without the file, or an entry of it, the
// copy's stream is read.  Bytes: walrus/spec/replica_store.md.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "walrus/base/result.h"
#include "walrus/cluster/segments/replica.h"
#include "walrus/cluster/store/copy_index.h"
#include "walrus/cluster/store/record.h"
#include "walrus/cluster/store/stream_name.h"
#include "walrus/env/env.h"

namespace walrus::replica_store {

class CopyLog;

inline constexpr std::string_view kCheckpointFile = "checkpoint";
inline constexpr std::uint32_t kCheckpointVersion = 1;

// A copy as the records of its stream before `upto` have left it.
struct SavedCopy {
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

// An entry of the file.
std::string encode(const SavedCopy& copy);

// Entries are shared: those of copies that have not changed are written again as they are.
struct Checkpoint {
    Identity identity = {};
    std::vector<std::shared_ptr<const std::string>> entries = {};
    std::vector<const CopyLog*> unsynced = {};  // First: it speaks of what is in them.
};

// Puts it in the place of the last one once it is durable.  On any error that one is still there,
// and as good as it was.
Status write_checkpoint(env::Env& env, const std::string& directory, const Checkpoint& checkpoint);

struct SavedCopies {
    struct Entry {
        SavedCopy copy = {};
        std::shared_ptr<const std::string> bytes = {};
    };
    std::map<StreamName, Entry> copies = {};
    std::uint64_t size_bytes = 0;
    std::string fault = {};  // Why it has not all that was written; empty: it has.
};
// Everything in the file that can be believed: nothing of another disk or version, and nothing
// behind damage.  kIo: it cannot be read.
Result<SavedCopies> read_checkpoint(env::Env& env, const std::string& directory,
                                    const Identity& identity);
// So that no later start finds it.
Status remove_checkpoint(env::Env& env, const std::string& directory);

}  // namespace walrus::replica_store
