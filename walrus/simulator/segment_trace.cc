#include "walrus/simulator/segment_trace.h"

#include <algorithm>
#include <ostream>

#include "walrus/cluster/metadata/command_codec.h"
#include "walrus/simulator/sim_segments.h"

namespace walrus::testing {

using cluster::NodeId;
using cluster::ReplicaId;
using cluster::SegmentKey;

// --- numbers ---

std::uint64_t SegmentTrace::Story::copy_number(const ReplicaId& id) {
    const auto found = std::ranges::find(copies, id, &Copy::id);
    if (found == copies.end()) {
        copies.push_back({.id = id});
        return copies.size();
    }
    return static_cast<std::uint64_t>(found - copies.begin()) + 1;
}

// A copy that is made anew begins with the promise 0, which forbids nothing either.
std::uint64_t SegmentTrace::Story::epoch_number(cluster::Epoch epoch) const {
    const auto above = std::ranges::upper_bound(epochs, epoch);
    return std::max<std::uint64_t>(1, static_cast<std::uint64_t>(above - epochs.begin()));
}

SegmentTrace::Story* SegmentTrace::find(const SegmentKey& key) {
    const auto found = stories_.find(key);
    return found == stories_.end() || found->second.over ? nullptr : &found->second;
}

std::string SegmentTrace::numbers(Story& story, const std::vector<ReplicaId>& copies) {
    std::string text = " copies=";
    for (const ReplicaId& id : copies) {
        if (text.back() != '=') text += ',';
        text += std::to_string(story.copy_number(id));
    }
    return text;
}

void SegmentTrace::line(const Story& story, NodeId node, const char* action, Values values,
                        const std::string& copies) {
    out_ << story.key.topic << '.' << story.key.segment << ' ' << inputs_ << ' ' << node << ' '
         << action;
    for (const auto& [name, value] : values) out_ << ' ' << name << '=' << value;
    out_ << copies << '\n';
}

// --- metadata ---

void SegmentTrace::begin(const SegmentKey& key, const cluster::Segment& segment) {
    Story story{.key = key, .members = segment.replicas.size(), .epochs = {segment.epoch}};
    const ReplicaId* first = segment.replica(segment.leader.node);
    if (first != nullptr) story.copy_number(*first);
    for (const ReplicaId& id : segment.replicas) story.copy_number(id);
    story.over = first == nullptr;
    const auto at = stories_.emplace(key, std::move(story)).first;
    line(at->second, segment.leader.node, "Open",
         {{"members", segment.replicas.size()}, {"quorum", segment.ack_quorum}});
}

void SegmentTrace::applied(const SimSegments& node, Bytes bytes,
                           const cluster::CommandResult& result) {
    const cluster::ClusterState& state = node.state();
    if (state.applied_index() <= newest_) return;
    newest_ = state.applied_index();
    const auto command = cluster::decode_command(bytes);
    // A command that came before is answered with what it did then.
    const bool now = result.applied() && result.index == newest_;
    if (!command || !now) return;
    change(node.self().node, state, command->body);
    for (auto& [key, story] : stories_) {
        if (state.segment(key) == nullptr) story.over = true;
    }
    const cluster::Topic* topic = state.topic(result.topic);
    if (topic == nullptr) return;
    for (const auto& [number, segment] : topic->segments) {
        const SegmentKey key{topic->id, number};
        const bool fresh = segment.state == cluster::SegmentState::kOpen && !stories_.contains(key);
        if (fresh) begin(key, segment);
    }
}

void SegmentTrace::seal(NodeId node, const char* action, const cluster::Seal& command,
                        std::uint64_t enough) {
    Story* story = find(command.key);
    if (story == nullptr) return;
    line(*story, node, action,
         {{"epoch", story->epoch_number(command.expect_epoch)},
          {"length", command.content.length},
          {"enough", enough}},
         numbers(*story, command.holders));
}

void SegmentTrace::change(NodeId node, const cluster::ClusterState& state,
                          const cluster::CommandBody& body) {
    const auto& nodes = state.data().nodes;
    if (const auto* begun = std::get_if<cluster::BeginSeal>(&body)) {
        Story* story = find(begun->key);
        if (story == nullptr) return;
        story->epochs.push_back(state.segment(begun->key)->epoch);
        line(*story, node, "BeginSeal", {{"epoch", story->epochs.size()}});
    } else if (const auto* rollover = std::get_if<cluster::SealAndOpen>(&body)) {
        const cluster::Seal own{.key = rollover->key,
                                .expect_epoch = rollover->expect_epoch,
                                .content = rollover->content,
                                .holders = rollover->holders};
        seal(node, "Rollover", own, 0);
    } else if (const auto* sealed = std::get_if<cluster::Seal>(&body)) {
        // Fewer than A holders are enough when fewer nodes serve.
        const auto serving =
            std::ranges::count_if(nodes, [](const auto& entry) { return entry.second.serves(); });
        seal(node, "Seal", *sealed, static_cast<std::uint64_t>(serving));
    } else if (const auto* copies = std::get_if<cluster::ChangeReplicas>(&body)) {
        Story* story = find(copies->key);
        const cluster::Segment* segment = state.segment(copies->key);
        if (story == nullptr || segment == nullptr) return;
        // Those that do not serve are not missed.
        const auto serving = std::ranges::count_if(segment->replicas, [&](const ReplicaId& id) {
            const auto at = nodes.find(id.node);
            return at != nodes.end() && at->second.serves() && at->second.disk == id.disk;
        });
        const std::uint64_t enough =
            segment->length == 0 ? 0 : static_cast<std::uint64_t>(std::max<long>(serving, 1));
        line(*story, node, "ChangeHolders", {{"enough", enough}},
             numbers(*story, segment->replicas));
    } else if (const auto* unclean = std::get_if<cluster::UncleanSeal>(&body)) {
        if (Story* story = find(unclean->key)) story->over = true;
    }
}

// --- machines ---

void SegmentTrace::handled(const SimSegments& node, const cluster::Message* message) {
    ++inputs_;
    request_.reset();
    const auto* request =
        message != nullptr ? std::get_if<cluster::AppendRequest>(&message->body) : nullptr;
    if (request != nullptr) request_ = *request;
    for (const auto& [id, topic] : node.state().data().topics) {
        if (const cluster::SegmentLeader* leader = node.node().leader(id)) {
            if (Story* story = find(leader->key())) compare(*story, node, *leader);
        }
        const SegmentKey last{id, topic.last().number};
        const cluster::SealCoordinator* seal = node.node().controller().coordinator(last);
        if (seal != nullptr && seal->fenced()) {
            if (Story* story = find(last)) compare(*story, node, *seal);
        }
        for (const auto& [number, segment] : topic.segments) {
            if (segment.state != cluster::SegmentState::kSealed) continue;
            if (Story* story = find({id, number})) learn(*story, node);
        }
    }
}

void SegmentTrace::compare(Story& story, const SimSegments& node,
                           const cluster::SegmentLeader& leader) {
    const NodeId self = node.self().node;
    if (story.leaders.insert(node.boot()).second) line(story, self, "Lead", {});
    // Also what it gave out when its own copy told it that its reign is over.
    const cluster::Mark& end = leader.end();
    if (end.length > story.end) {
        line(story, self, "Propose", {{"records", end.length - story.end}, {"length", end.length}});
        story.end = end.length;
        story.marks[end.length] = end.chain;
    }
    for (std::uint64_t copy = 1; copy <= story.members; ++copy) {
        const std::uint64_t length = leader.durable_length(story.copies[copy - 1].id.disk);
        if (length <= story.heard[copy]) continue;
        story.heard[copy] = length;
        line(story, self, "Hear", {{"copy", copy}, {"length", length}});
    }
    if (leader.high_watermark() > story.acknowledged) {
        story.acknowledged = leader.high_watermark();
        line(story, self, "Acknowledge", {{"length", story.acknowledged}});
    }
    if (story.admits && !leader.admitting() && !leader.fenced()) {
        story.admits = false;
        line(story, self, "StopAdmitting", {});
    }
}

void SegmentTrace::compare(Story& story, const SimSegments& node,
                           const cluster::SealCoordinator& coordinator) {
    const std::uint64_t epoch = story.epoch_number(coordinator.epoch());
    if (!story.decided.emplace(node.boot(), epoch).second) return;
    std::vector<ReplicaId> heard;
    for (std::size_t i = 0; i < story.members; ++i) {
        if (coordinator.heard(story.copies[i].id.node)) heard.push_back(story.copies[i].id);
    }
    line(story, node.self().node, "Decide", {{"epoch", epoch}, {"length", *coordinator.length()}},
         numbers(story, heard));
}

void SegmentTrace::learn(Story& story, const SimSegments& node) {
    const std::optional<cluster::Mark> end = node.node().stored_end(story.key);
    if (!end) return;
    const std::uint64_t number = story.copy_number(node.self());
    Copy& copy = story.copies[number - 1];
    // Shorter: it was cut, or dropped and made anew.  Its writes tell, which come next.
    if (copy.aware || end->length < copy.length) return;
    copy.aware = true;
    line(story, node.self().node, "Learn", {{"copy", number}, {"length", end->length}});
}

// --- disks ---

void SegmentTrace::submitted(ReplicaId self, const cluster::DiskWrite& write) {
    Story* story = find(write.key);
    if (story == nullptr) return;
    const std::uint64_t number = story->copy_number(self);
    Copy& copy = story->copy(self);
    if (const auto* store = std::get_if<cluster::StoreBatches>(&write.operation)) {
        stored(*story, self, *store);
    } else if (const auto* promise = std::get_if<cluster::PromiseEpoch>(&write.operation)) {
        const std::uint64_t epoch = story->epoch_number(promise->epoch);
        // Only members' promises matter.
        if (epoch == 1 || !story->is_member(number)) return;
        copy.epoch = epoch;
        line(*story, self.node, "Promise", {{"copy", number}, {"epoch", epoch}});
    } else if (const auto* cut = std::get_if<cluster::CutTo>(&write.operation)) {
        // The copy has learned of the seal, and may be dropped in the same breath.
        copy.length = cut->end.length;
        if (!copy.aware)
            line(*story, self.node, "Learn", {{"copy", number}, {"length", copy.length}});
        copy.aware = true;
    } else {
        copy.length = 0;
        copy.epoch = 1;
        copy.aware = true;
        line(*story, self.node, "Drop", {{"copy", number}});
    }
    copy.pending.push_back({write.ticket, copy.length, copy.epoch});
}

void SegmentTrace::stored(Story& story, ReplicaId self, const cluster::StoreBatches& store) {
    const std::uint64_t number = story.copy_number(self);
    Copy& copy = story.copies[number - 1];
    cluster::Mark end = store.before;
    for (const cluster::Batch& batch : store.batches) end = records::mark_after(end, batch);
    copy.length = end.length;
    const auto mark = story.marks.find(end.length);
    const bool known = mark != story.marks.end() && mark->second == end.chain;
    // What the node asked itself for has the newest epoch that the copy has promised.
    const bool asked = request_ && request_->key == story.key;
    const std::uint64_t epoch = asked ? story.epoch_number(request_->epoch) : copy.epoch;
    const bool by_leader = asked ? !request_->recovery : epoch == 1 && !copy.aware;
    line(story, self.node, by_leader ? "Store" : "Fill",
         {{"copy", number}, {"epoch", epoch}, {"length", end.length}, {"run", known ? 1 : 0}});
}

void SegmentTrace::durable(ReplicaId self, const replica_store::Done& done) {
    Story* story = find(done.key);
    if (story == nullptr) return;
    Copy& copy = story->copy(self);
    while (!copy.pending.empty() && copy.pending.front().ticket <= done.ticket) {
        const Copy::Write& write = copy.pending.front();
        line(
            *story, self.node, "Persist",
            {{"copy", story->copy_number(self)}, {"epoch", write.epoch}, {"length", write.length}});
        copy.pending.pop_front();
    }
}

void SegmentTrace::restored(ReplicaId self,
                            const std::map<SegmentKey, cluster::RestoredReplica>& copies) {
    ++inputs_;
    for (auto& [key, story] : stories_) {
        const bool there = std::ranges::count(story.copies, self, &Copy::id) > 0;
        if (story.over || !there) continue;
        const std::uint64_t number = story.copy_number(self);
        Copy& copy = story.copies[number - 1];
        copy.length = 0;
        copy.epoch = 1;
        if (const auto found = copies.find(key); found != copies.end()) {
            const cluster::RestoredReplica& now = found->second;
            copy.length = now.tail.empty() ? now.trusted.length : now.tail.back().end.length;
            if (story.is_member(number)) copy.epoch = story.epoch_number(now.promised);
        }
        copy.pending.clear();
        copy.aware = false;
        line(story, self.node, "Crash",
             {{"copy", number}, {"epoch", copy.epoch}, {"length", copy.length}});
    }
}

void SegmentTrace::forgot(ReplicaId self, const SegmentKey& key, std::uint64_t length) {
    Story* story = find(key);
    if (story == nullptr) return;
    Copy& copy = story->copy(self);
    copy.length = length;
    copy.forgets = true;
    line(*story, self.node, "Forget", {{"copy", story->copy_number(self)}, {"length", length}});
}

// --- answers ---

void SegmentTrace::sent(const cluster::Message& message) {
    if (const auto* append = std::get_if<cluster::AppendReply>(&message.body)) {
        if (append->status != cluster::AppendStatus::kOk || append->durable_length == 0) return;
        said(message, append->key, append->epoch, append->disk, append->durable_length);
    } else if (const auto* fence = std::get_if<cluster::FenceReply>(&message.body)) {
        if (fence->status != cluster::FenceStatus::kFenced) return;
        said(message, fence->key, fence->epoch, fence->disk, fence->intact.length);
    }
}

// Only news.
void SegmentTrace::said(const cluster::Message& message, const SegmentKey& key,
                        cluster::Epoch epoch, cluster::DiskId disk, std::uint64_t length) {
    Story* story = find(key);
    if (story == nullptr) return;
    const ReplicaId self{message.from, disk};
    const std::uint64_t number = story->copy_number(self);
    Copy& copy = story->copy(self);
    if (!story->is_member(number) || copy.aware) return;
    const std::uint64_t in = story->epoch_number(epoch);
    // It proves nothing to a coordinator.
    if (copy.forgets && in != 1) return;
    const auto [at, first] = copy.said.emplace(in, length);
    if (!first && at->second >= length) return;
    at->second = length;
    line(*story, message.from, "Answer", {{"copy", number}, {"epoch", in}, {"length", length}});
}

}  // namespace walrus::testing
