#include "walrus/broker/share/state_writer.h"

#include <utility>

#include "walrus/broker/outcomes.h"
#include "walrus/broker/share/share_partition.h"

namespace walrus::broker {

void ShareStateWriter::add(std::weak_ptr<SharePartition> partition) {
    queue_.push_back(std::move(partition));
    if (!is_busy_) flush_later(0);
}

void ShareStateWriter::flush_later(std::uint64_t delay_ms) {
    is_busy_ = true;
    core_.later([this] { flush(); }, delay_ms);
}

void ShareStateWriter::flush() {
    constexpr std::uint64_t kRetryMs = 100;
    constexpr std::size_t kBytesPerNote = 32;
    cluster::SetNotes command;
    std::vector<std::weak_ptr<SharePartition>> written;
    for (std::size_t size_bytes = 0; !queue_.empty() && size_bytes < kShareCommandBytes &&
                                     command.notes.size() + 2 <= cluster::kMaxNotesPerCommand;) {
        const std::shared_ptr<SharePartition> partition = queue_.front().lock();
        queue_.pop_front();
        if (partition == nullptr || !partition->check()) continue;
        for (cluster::Note& note : partition->begin_write()) {
            size_bytes += kBytesPerNote + note.name.size() + note.text.size();
            command.notes.push_back(std::move(note));
        }
        written.push_back(partition);
    }
    is_busy_ = !written.empty();
    if (written.empty()) return;
    core_.member->propose(std::move(command), [this, alive = std::weak_ptr(core_.alive), written](
                                                  const Result<cluster::CommandResult>& result) {
        if (alive.expired()) return;
        // One outdated state rejects the whole command.  Its partition closes, and the others are
        // written again.
        const bool is_conflict = result && result->outcome == cluster::Outcome::kStaleVersion;
        Status status = result ? Status() : result.error();
        if (result && !result->applied())
            status = is_conflict ? Error{Errc::kFenced, "another broker has written the state"}
                                 : command_error("cannot store the state", result->outcome);
        for (const std::weak_ptr<SharePartition>& each : written)
            if (const auto partition = each.lock()) partition->end_write(status);
        flush_later(status || is_conflict ? 0 : kRetryMs);
    });
}

}  // namespace walrus::broker
