#include "walrus/broker/remote/location_check.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>

namespace walrus::broker {
namespace {

std::string announcement_note(cluster::NodeId broker) {
    return fmt::format("cluster/object-store/location/{}", broker);
}

std::string marker_key(cluster::BootId boot) {
    return fmt::format("probes/{:016x}-location", boot);
}

}  // namespace

LocationCheck::LocationCheck(Core& core)
    : core_(core),
      location_(core.options.remote->store().url() +
                core.options.remote->options().location_suffix),
      jobs_(core.loop, core.options.remote->options().run_download) {}

bool LocationCheck::accepts(const std::string& location) const {
    const std::string lines = core_.state().note(kLocationsNote).text;
    return lines.empty() ||
           ("\n" + lines).find(fmt::format("\n{}\n", location)) != std::string::npos;
}

cluster::Note LocationCheck::only_location() const {
    return {kLocationsNote, location_ + "\n"};
}

std::vector<LocationCheck::Announcement> LocationCheck::announcements() const {
    std::vector<Announcement> pending;
    for (const auto& [id, broker] : core_.state().data().nodes) {
        const std::string text = core_.state().note(announcement_note(id)).text;
        if (text.empty() || !broker.serves()) continue;
        const std::string marker = marker_key(broker.boot);
        if (text.starts_with(marker + " ") && !accepts(text.substr(marker.size() + 1)))
            pending.push_back({id, marker, text.substr(marker.size() + 1)});
    }
    return pending;
}

Status LocationCheck::may_write() const {
    if (!is_accepted() && !last_check_) return last_check_;
    std::vector<Announcement> pending = announcements();
    if (!is_accepted()) pending = {{core_.self(), "", location_}};
    if (pending.empty()) return {};
    const std::string lines = core_.state().note(kLocationsNote).text;
    return Error{
        Errc::kInvalidArgument,
        fmt::format(
            "the brokers disagree on the location: broker {} has {}, and the cluster uses {}; "
            "uploads and checkpoints resume when all brokers have the same object_store",
            pending.front().broker, pending.front().location, lines.substr(0, lines.find('\n')))};
}

void LocationCheck::tick(const BucketClaim& claim) {
    constexpr std::uint64_t kLocationPollMs = 1'500;
    if (is_checking_ || core_.loop.now_ms() < next_check_ms_) return;
    const bool is_controller = core_.member->controller() == core_.self();
    const cluster::Index version = core_.state().note(kLocationsNote).version;
    const std::vector<Announcement> pending = announcements();
    if (is_accepted() && pending.empty() && (version != 0 || !is_controller)) return;
    const bool may_move =
        is_controller && !is_accepted() &&
        std::ssize(pending) ==
            std::ranges::count_if(core_.state().data().nodes,
                                  [](const auto& each) { return each.second.serves(); });
    auto work = [&store = core_.options.remote->store(), claim, pending, may_move,
                 marker = is_accepted()
                              ? ""
                              : marker_key(core_.member->self().boot)]() -> Result<Findings> {
        WALRUS_RETURN_IF_ERROR(check_claim(store, claim));
        if (!marker.empty())
            WALRUS_RETURN_IF_ERROR(store.put(marker, "A broker uses this location.\n"));
        return inspect(store, pending, may_move);
    };
    is_checking_ = true;
    jobs_.run(std::move(work), [this, version](const Result<Findings>& findings) {
        is_checking_ = false;
        // A large bucket is listed less often.
        next_check_ms_ = core_.loop.now_ms() + kLocationPollMs +
                         (findings && findings->objects ? findings->objects->size() / 10 : 0);
        last_check_ = findings ? conclude(*findings, version) : findings.error();
    });
}

Result<LocationCheck::Findings> LocationCheck::inspect(objectstore::ObjectStore& store,
                                                       const std::vector<Announcement>& pending,
                                                       bool may_move) {
    Findings findings;
    for (const Announcement& each : pending) {
        const Result<std::string> marker = store.get(each.marker, {});
        if (!marker && marker.error().code != Errc::kNotFound) return marker.error();
        if (marker) findings.locations.push_back(each.location);
    }
    if (!may_move || findings.locations.size() < pending.size()) return findings;
    const auto names = objectstore::list_all(store, kObjectsFolder);
    if (!names) return names.error();
    findings.objects.emplace();
    for (const std::string& name : *names)
        if (const auto parsed = parse_remote_name(name); parsed && !parsed->is_unfinished)
            findings.objects->push_back(parsed->id);
    return findings;
}

Status LocationCheck::conclude(const Findings& findings, cluster::Index version) {
    const cluster::KeptNote accepted = core_.state().note(kLocationsNote);
    if (accepted.version != version) return {};
    std::set<std::string> added(findings.locations.begin(), findings.locations.end());
    if (version == 0) added.insert(location_);
    const std::string lines = added.empty() ? "" : fmt::format("{}\n", fmt::join(added, "\n"));
    if (is_accepted()) {
        set_note({kLocationsNote, accepted.text + lines, version});
        return {};
    }
    set_note({announcement_note(core_.self()),
              fmt::format("{} {}", marker_key(core_.member->self().boot), location_)});
    if (!findings.objects || added.empty()) return {};
    WALRUS_RETURN_IF_ERROR(check_objects(*findings.objects));
    set_note({kLocationsNote, lines, version});
    return {};
}

Status LocationCheck::check_objects(const std::vector<cluster::ObjectId>& listed) {
    std::vector<cluster::ObjectId> missing;
    std::vector<cluster::ObjectId> reserved;
    auto next = listed.begin();
    for (const auto& [id, object] : core_.state().data().objects) {
        while (next != listed.end() && *next < id) ++next;
        if (object.is_reserved()) reserved.push_back(id);
        if (object.live_bytes > 0 && (next == listed.end() || *next != id)) missing.push_back(id);
    }
    for (const cluster::ObjectId id : reserved)
        core_.member->propose(cluster::CommitObject{.object = id}, [](const auto&) {});
    if (!missing.empty())
        return Error{Errc::kInvalidArgument,
                     fmt::format("cannot move to {}: it lacks {} objects, such as {}; copy the old "
                                 "location again, and keep it until a checkpoint is complete",
                                 location_, missing.size(), object_key(missing.front()))};
    return reserved.empty()
               ? Status()
               : Error{Errc::kBusy, "the uploads to the old location are being revoked"};
}

void LocationCheck::set_note(cluster::Note note) {
    if (core_.state().note(note.name).text != note.text)
        core_.member->propose(cluster::SetNotes{{std::move(note)}}, [](const auto&) {});
}

}  // namespace walrus::broker
