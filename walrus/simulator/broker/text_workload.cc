#include "walrus/simulator/broker/text_workload.h"

#include <algorithm>

#include "walrus/base/text.h"

namespace walrus::broker_sim {

TextWorkload::TextWorkload(BrokerCluster& cluster)
    : cluster_(cluster), context_(cluster.context()) {
    cluster.create_topic({"text", 1, 0, {{"walrus.segment.records", "16"}}});
    for (Link& link : links_) act(link);
}

void TextWorkload::act(Link& link) {
    using enum protocol::TextCommand;
    using Kind = protocol::TextReplyKind;
    if (is_drained_) return;
    const auto again = [this, &link] {
        context_.after_ms(context_.between(1, is_finishing_ ? 20 : 300),
                          [this, &link] { act(link); });
    };
    if (link == nullptr || !link->is_open()) {
        BrokerHost& host = cluster_.random_host();
        link = host.platform().connect(*host.config().client_port, "");
        return again();
    }
    protocol::TextCommand command = is_finishing_ || context_.one_in(2) ? kGet : kPut;
    if (context_.one_in(15)) command = context_.pick(std::array{kRegister, kState, kMetrics});
    const std::uint64_t value = command == kPut ? ++puts_ : 0;
    pending_puts_ += command == kPut;
    unconfirmed_gets_ += command == kGet;
    const bool is_after_puts = is_finishing_ && pending_puts_ == 0;
    link->request(protocol::encode_text_request({command, "text", std::to_string(value)}), 3'000,
                  [=, this](std::optional<Bytes> frame) {
                      const protocol::TextReply reply = frame
                                                            ? protocol::parse_text_reply(*frame)
                                                            : protocol::TextReply{Kind::kError, ""};
                      context_.trace("text command {} {}: reply {} {}", static_cast<int>(command),
                                     value, static_cast<int>(reply.kind), reply.text.substr(0, 80));
                      pending_puts_ -= command == kPut;
                      if (command == kPut && reply.kind == Kind::kOk) acknowledged_.insert(value);
                      if (command == kGet && reply.kind != Kind::kError)
                          on_get(reply, is_after_puts);
                      again();
                  });
}

void TextWorkload::on_get(const protocol::TextReply& reply, bool is_after_puts) {
    --unconfirmed_gets_;
    if (reply.kind == protocol::TextReplyKind::kEmpty) {
        is_drained_ = is_drained_ || is_after_puts;
        return;
    }
    context_.count("text records taken");
    const std::uint64_t value = parse_number<std::uint64_t>(reply.text).value_or(UINT64_MAX);
    if (value > puts_) context_.fail("record-changed", "GET returned '{}'", reply.text);
    if (!taken_.insert(value).second)
        context_.fail("record-duplicated", "GET returned {} twice", value);
}

std::string TextWorkload::finish() {
    is_finishing_ = true;
    if (!is_drained_) return "the shared cursor has not reached the end";
    std::erase_if(acknowledged_, [this](std::uint64_t value) { return taken_.contains(value); });
    if (acknowledged_.size() > unconfirmed_gets_)
        context_.fail("record-lost",
                      "no GET returned {} acknowledged records, and only {} had no reply",
                      acknowledged_.size(), unconfirmed_gets_);
    return "";
}

}  // namespace walrus::broker_sim
