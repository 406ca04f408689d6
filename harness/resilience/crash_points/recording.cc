#include "harness/resilience/crash_points/recording.h"

#include <algorithm>

namespace walrus::harness {

std::string_view activity_text(SystemActivity activity) {
    switch (activity) {
        case SystemActivity::kInitializing: return "during the first start";
        case SystemActivity::kStarting: return "during recovery";
        case SystemActivity::kReading: return "during a read";
        case SystemActivity::kAppending: return "during appends";
        case SystemActivity::kStopping: return "during shutdown";
    }
    return "";
}

std::size_t Recording::count_acknowledged(std::size_t point, const Crash& crash) const {
    const auto member =
        crash.kind == Crash::Kind::kKill ? &Acknowledgement::mapped_point : &Acknowledgement::point;
    return static_cast<std::size_t>(std::ranges::upper_bound(acknowledgements, point, {}, member) -
                                    acknowledgements.begin());
}

RecordNumbers CrashState::acknowledged() const {
    RecordNumbers records = recording->plan.acknowledged;
    const std::size_t count = recording->count_acknowledged(point, crash);
    for (std::size_t i = 0; i < count; ++i)
        records.push_back(recording->acknowledgements[i].record);
    return records;
}

bool CrashState::hits_new_store() const {
    if (recording->is_initializing_at(point)) return true;
    if (!recording->plan.creates_topic || crash.kind == Crash::Kind::kKill ||
        recording->count_acknowledged(point, crash) > 0)
        return false;
    return recording->activity_at(point) == SystemActivity::kInitializing ||
           crash.kind == Crash::Kind::kZeroedFile ||
           (!crash.tears() && crash.kind != Crash::Kind::kKeepAll);
}

SystemActivity Recording::activity_at(std::size_t point) const {
    const auto next = std::ranges::lower_bound(steps, point, {}, &Step::point);
    return (next == steps.begin() ? next : next - 1)->activity;
}

bool Recording::is_initializing_at(std::size_t point) const {
    return activity_at(point + 1) == SystemActivity::kInitializing;
}

ModelDisk Recording::disk_at(std::size_t model, std::size_t point) const {
    ModelDisk disk = plan.disks[model];
    for (std::size_t i = 0; i < point; ++i) disk.apply(calls[i]);
    return disk;
}

bool Recording::may_have_dirty_mapping(std::size_t point, const ModelDisk& disk) const {
    // A precise recording writes back all mappings before each step.
    const auto next = std::ranges::lower_bound(steps, point, {}, &Step::point);
    const std::size_t end = plan.is_precise && next != steps.end() ? next->point : calls.size();
    for (std::size_t i = point; i < end; ++i) {
        if (calls[i].kind == CallKind::kMappedWrite &&
            calls[i].offset < disk.size_of(calls[i].file))
            return true;
    }
    return false;
}

std::optional<std::size_t> Recording::failed_call() const {
    for (std::size_t i = 0; plan.fault && i < calls.size(); ++i) {
        if (calls[i].error != 0 || calls[i].is_short) return i;
    }
    return std::nullopt;
}

}  // namespace walrus::harness
