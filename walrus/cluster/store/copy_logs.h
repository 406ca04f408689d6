// CopyLogs: the logs of a store, one for each durability class of its copies.
//
// A power cut may take the ends of those that promise less than the disk: run_note.h tells.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "walrus/base/result.h"
#include "walrus/cluster/metadata/types.h"
#include "walrus/cluster/store/copy_log.h"
#include "walrus/cluster/store/run_note.h"
#include "walrus/wal/wal.h"

namespace walrus::replica_store {

// One thread.
class CopyLogs {
public:
    // `of_disk`: what the disk's log is opened with, its seams too; the others have directories
    // beside it, in `store`.
    CopyLogs(wal::Options of_disk, std::string store, std::function<void()> on_progress)
        : of_disk_(std::move(of_disk)),
          store_(std::move(store)),
          on_progress_(std::move(on_progress)) {}

    // The disk's, and others that are there.
    Status open();
    const std::vector<std::unique_ptr<CopyLog>>& all() const { return logs_; }  // The disk's first.
    CopyLog& disk() const { return *logs_.front(); }
    // Makes it when there is none.
    Result<CopyLog*> at(cluster::Durability durability);
    std::vector<std::pair<std::string, wal::Stats>> stats() const;

    // A power cut may have taken the end of this stream.
    bool may_lack_end(const CopyLog& log, const StreamName& stream) const;
    // Streams that may lack theirs from now on, also after another start.  Before any is written.
    Status begin(std::vector<StreamName> lacking);
    // Asks every WAL to change to format 3, without blocking.
    void request_catalogs() const;
    Status close();

private:
    Status add(cluster::Durability durability);
    Status note_run();

    const wal::Options of_disk_;
    const std::string store_;
    const std::function<void()> on_progress_;
    std::vector<std::unique_ptr<CopyLog>> logs_;
    RunNote note_ = {};
    bool went_down_ = false;  // The machine, before this start.
};

}  // namespace walrus::replica_store
