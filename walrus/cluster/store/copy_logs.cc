#include "walrus/cluster/store/copy_logs.h"

#include <algorithm>
#include <utility>

#include "walrus/wal/many_topics.h"

namespace walrus::replica_store {
namespace {

using cluster::Durability;

wal::DurabilityClass class_of(Durability durability) {
    switch (durability) {
        case Durability::kProcess: return wal::DurabilityClass::kProcess;
        case Durability::kOsInterval: return wal::DurabilityClass::kOsInterval;
        case Durability::kDisk: break;
    }
    return wal::DurabilityClass::kDisk;
}

}  // namespace

Status CopyLogs::add(Durability durability) {
    wal::Options options = of_disk_;
    options.durability = class_of(durability);
    if (durability != Durability::kDisk) {
        options.data_dir =
            env::join_path(store_, std::string(wal::durability_class_name(options.durability)));
    }
    auto wal = wal::Wal::open(options);
    if (!wal) return std::move(wal).error();
    logs_.push_back(std::make_unique<CopyLog>(*std::move(wal), durability, on_progress_));
    return {};
}

Status CopyLogs::open() {
    logs_.clear();
    WALRUS_RETURN_IF_ERROR(add(Durability::kDisk));
    Result<RunNote> note = read_run_note(*of_disk_.env, store_);
    if (!note) return std::move(note).error();
    note_ = *std::move(note);
    const std::string now = of_disk_.env->machine_run();
    went_down_ = !note_.run.empty() && (now.empty() || now != note_.run);
    for (const Durability each : {Durability::kProcess, Durability::kOsInterval}) {
        const std::string directory =
            env::join_path(store_, std::string(wal::durability_class_name(class_of(each))));
        const auto names = of_disk_.env->list(directory);
        if (!names && names.error().code == Errc::kNotFound) continue;
        if (!names) return names.error();
        WALRUS_RETURN_IF_ERROR(add(each));
    }
    return {};
}

Result<CopyLog*> CopyLogs::at(Durability durability) {
    const auto found =
        std::ranges::find(logs_, durability, [](const auto& log) { return log->durability(); });
    if (found != logs_.end()) return found->get();
    WALRUS_RETURN_IF_ERROR(note_run());
    WALRUS_RETURN_IF_ERROR(add(durability));
    return logs_.back().get();
}

std::vector<std::pair<std::string, wal::Stats>> CopyLogs::stats() const {
    std::vector<std::pair<std::string, wal::Stats>> all;
    for (const auto& log : logs_)
        all.emplace_back(wal::durability_class_name(class_of(log->durability())),
                         log->wal().stats());
    return all;
}

bool CopyLogs::may_lack_end(const CopyLog& log, const StreamName& stream) const {
    return !log.is_disk() && (went_down_ || std::ranges::binary_search(note_.lacking, stream));
}

Status CopyLogs::begin(std::vector<StreamName> lacking) {
    std::ranges::sort(lacking);
    note_.lacking = std::move(lacking);
    return logs_.size() > 1 ? note_run() : Status();
}

void CopyLogs::request_catalogs() const {
    for (const auto& log : logs_) wal::request_topic_catalog(log->wal());
}

Status CopyLogs::note_run() {
    const std::string now = of_disk_.env->machine_run();
    note_.run = now.empty() ? "unknown" : now;
    return write_run_note(*of_disk_.env, store_, note_);
}

Status CopyLogs::close() {
    Status status;
    for (const auto& log : logs_) {
        const Status closed = log->wal().close();
        if (status) status = closed;
    }
    if (!status || logs_.size() == 1) return status;
    note_.run = {};
    return write_run_note(*of_disk_.env, store_, note_);
}

}  // namespace walrus::replica_store
