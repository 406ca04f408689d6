#include "walrus/cluster/member/trace.h"

#include <algorithm>
#include <utility>

namespace walrus::member {

void Trace::stop() {
    until_ns_ = 0;
    steps_.clear();
    batches_.clear();
}

bool Trace::watch() {
    const bool was_on = is_on() && now_ns() < until_ns_;
    until_ns_ = now_ns() + kWatchNs;
    if (on_watch_) on_watch_();
    return was_on;
}

void Trace::take_from(Trace& other) {
    if (now_ns() >= until_ns_) return stop();
    for (; !other.steps_.empty(); other.steps_.pop_front()) {
        if (steps_.size() == kMostSteps) steps_.pop_front();
        steps_.push_back(other.steps_.front());
    }
    for (; !other.batches_.empty(); other.batches_.pop_front())
        answered(std::move(other.batches_.front()));
}

void Trace::note(Step step) {
    step.at_ns = now_ns();
    if (step.at_ns >= until_ns_) return stop();
    if (steps_.size() == kMostSteps) steps_.pop_front();
    steps_.push_back(step);
}

void Trace::staged(cluster::TopicId topic, Offset upto) {
    note({.point = Point::kStaged, .topic = topic, .to = upto});
}

void Trace::durable(cluster::TopicId topic, cluster::NodeId copy, Offset upto) {
    note({.point = Point::kDurable, .topic = topic, .copy = copy, .to = upto});
}

void Trace::read(cluster::TopicId topic, Offset from, Offset to) {
    note({.point = Point::kRead, .topic = topic, .from = from, .to = to});
}

void Trace::answered(Batch batch) {
    if (batches_.size() == kMostBatches) batches_.pop_front();
    batches_.push_back(std::move(batch));
}

// The first step of each kind that covers the batch.
void Trace::follow(Way& way) const {
    const Offset end = way.batch.first + way.batch.records;
    for (std::size_t i = 0; i < steps_.size(); ++i) {
        const Step& step = steps_[i];
        if (step.topic != way.batch.topic || step.at_ns < way.batch.received_ns || step.to < end)
            continue;
        switch (step.point) {
            case Point::kStaged:
                if (way.staged_ns == 0) way.staged_ns = step.at_ns;
                break;
            case Point::kDurable: way.durable_ns.try_emplace(step.copy, step.at_ns); break;
            case Point::kRead:
                if (way.read_ns == 0 && step.from <= way.batch.first) way.read_ns = step.at_ns;
                break;
        }
    }
}

std::vector<Trace::Way> Trace::last(std::size_t most) const {
    std::vector<Way> ways;
    for (std::size_t i = batches_.size(); i > 0 && ways.size() < most; --i)
        follow(ways.emplace_back(Way{.batch = batches_[i - 1]}));
    return ways;
}

std::vector<Trace::Way> Trace::slowest(std::size_t most) const {
    std::vector<Way> ways;
    for (std::size_t i = batches_.size(); i > 0; --i) ways.push_back({.batch = batches_[i - 1]});
    std::ranges::stable_sort(ways, std::greater(), &Way::whole_ns);
    if (ways.size() > most) ways.resize(most);
    for (Way& way : ways) follow(way);
    return ways;
}

}  // namespace walrus::member
