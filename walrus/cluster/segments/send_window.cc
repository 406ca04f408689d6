#include "walrus/cluster/segments/send_window.h"

#include <algorithm>
#include <utility>

namespace walrus::cluster {
namespace {

// The limit is what the link delivers in this time.
constexpr std::uint32_t kWindowPeriodTicks = 10;
constexpr std::uint64_t kFirstLimitPerMinimum = 4;
constexpr std::uint64_t kMessagesPerWindow = 4;
constexpr std::uint32_t kFollowerPingTicks = 3;
constexpr std::uint32_t kFollowerReachableTicks = 8;
// A link that delivers nothing for so long is broken, even if the follower responds to pings.
constexpr std::uint32_t kBrokenLinkTicks = 600;

}  // namespace

SendWindow::SendWindow(const SendWindowOptions& options)
    : options_(options),
      limit_bytes_(std::min(kFirstLimitPerMinimum * options.min_bytes, options.max_bytes)) {}

void SendWindow::tick() {
    const bool is_idle = unacknowledged_bytes_ == 0;
    if (is_idle) {
        // Messages that were given up say nothing about the link's rate.
        period_start_bytes_ += sent_bytes_ - delivered_bytes_;
        delivered_bytes_ = sent_bytes_;
    }
    undelivered_ticks_ = is_idle ? 0 : undelivered_ticks_ + 1;
    unheard_ticks_ = is_idle ? 0 : unheard_ticks_ + 1;
    is_ping_due_ = !is_idle && unheard_ticks_ % kFollowerPingTicks == 0;

    was_always_full_ = was_always_full_ && !waiting_.empty();
    if (++period_ticks_ < kWindowPeriodTicks) return;
    // A period in which the leaders had too little to send does not show what the link can do.
    if (was_always_full_)
        limit_bytes_ =
            std::clamp(std::max(delivered_bytes_ - period_start_bytes_, limit_bytes_ / 2),
                       options_.min_bytes, options_.max_bytes);
    period_start_bytes_ = delivered_bytes_;
    period_ticks_ = 0;
    was_always_full_ = true;
}

std::optional<SegmentKey> SendWindow::next_turn() {
    while (!waiting_.empty() && is_open()) {
        const std::shared_ptr<SendFlow> flow = waiting_.front().lock();
        waiting_.pop_front();
        if (flow == nullptr) continue;
        flow->is_waiting_ = false;
        flow->has_turn_ = true;
        return flow->key_;
    }
    return std::nullopt;
}

bool SendWindow::is_open() const {
    const std::uint64_t on_link = std::min(sent_bytes_ - delivered_bytes_, unacknowledged_bytes_);
    return on_link < limit_bytes_ && unacknowledged_bytes_ < options_.max_bytes;
}

void SendWindow::delivered(std::uint64_t position) {
    undelivered_ticks_ = 0;
    delivered_bytes_ = std::max(delivered_bytes_, position);
    limit_bytes_ =
        std::clamp(delivered_bytes_ - period_start_bytes_, limit_bytes_, options_.max_bytes);
}

SendFlow::SendFlow(std::shared_ptr<SendWindow> window, const SegmentKey& key)
    : window_(std::move(window)), key_(key) {}

bool SendFlow::acquire() {
    if (is_waiting_) return false;
    const bool is_first = std::exchange(has_turn_, false) || window_->waiting_.empty();
    if (is_first && window_->is_open()) return true;
    is_waiting_ = true;
    window_->waiting_.push_back(weak_from_this());
    return false;
}

std::uint64_t SendFlow::max_message_bytes() const {
    return window_->limit_bytes_ / kMessagesPerWindow + 1;
}

void SendFlow::sent(std::uint64_t end_length, std::uint64_t size_bytes) {
    window_->sent_bytes_ += size_bytes;
    window_->unacknowledged_bytes_ += size_bytes;
    messages_.push_back({end_length, size_bytes, window_->sent_bytes_});
}

bool SendFlow::responded(std::uint64_t length, std::uint64_t durable_length) {
    const std::size_t before = arrived_;
    while (arrived_ < messages_.size() && messages_[arrived_].end_length <= length) ++arrived_;
    const bool has_news = arrived_ > before;
    if (has_news) window_->delivered(messages_[arrived_ - 1].position);
    for (; arrived_ > 0 && messages_.front().end_length <= durable_length; --arrived_) {
        window_->unacknowledged_bytes_ -= messages_.front().size_bytes;
        messages_.pop_front();
    }
    return has_news;
}

void SendFlow::rewind(std::uint64_t length) {
    for (std::size_t left = messages_.size(); left > 0; --left) {
        const InFlight message = messages_.front();
        messages_.pop_front();
        if (message.end_length <= length)
            messages_.push_back(message);
        else
            window_->unacknowledged_bytes_ -= message.size_bytes;
    }
    arrived_ = std::min(arrived_, messages_.size());
}

bool SendFlow::is_queued() const {
    return messages_.empty() ? is_waiting_ : messages_.front().position > window_->delivered_bytes_;
}

bool SendFlow::is_delayed_by_link() const {
    return is_queued() && window_->unheard_ticks_ < kFollowerReachableTicks &&
           window_->undelivered_ticks_ < kBrokenLinkTicks;
}

bool SendFlow::is_in_moving_queue(std::uint32_t ticks) const {
    return is_queued() && window_->undelivered_ticks_ < ticks;
}

bool SendFlow::take_ping() {
    return std::exchange(window_->is_ping_due_, false);
}

std::shared_ptr<SendFlow> SendWindows::open_flow(NodeId follower, const SegmentKey& key) {
    std::shared_ptr<SendWindow>& window = windows_[follower];
    if (window == nullptr) window = std::make_shared<SendWindow>(options_);
    return std::make_shared<SendFlow>(window, key);
}

SendWindow* SendWindows::find(NodeId follower) const {
    const auto found = windows_.find(follower);
    return found == windows_.end() ? nullptr : found->second.get();
}

}  // namespace walrus::cluster
