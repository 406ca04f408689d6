#include "walrus/broker/outcomes.h"

#include <string>

#include "walrus/base/coverage_mark.h"
#include "walrus/broker/call_codec.h"

namespace walrus::broker {
namespace {

AppendResult failed(Errc code, const char* message) {
    return {.outcome = AppendOutcome::kFailed, .status = Error{code, message}};
}

Errc errc_of(cluster::Outcome outcome) {
    using cluster::Outcome;
    switch (outcome) {
        case Outcome::kMalformed:
        case Outcome::kInvalid: return Errc::kInvalidArgument;
        case Outcome::kNotFound: return Errc::kNotFound;
        case Outcome::kAlreadyExists: return Errc::kAlreadyExists;
        case Outcome::kStaleEpoch: return Errc::kFenced;
        // Something changed since we looked; it is worth another look.
        case Outcome::kApplied:
        case Outcome::kStaleIndex:
        case Outcome::kStaleVersion:
        case Outcome::kStaleNode:
        case Outcome::kWrongState:
        case Outcome::kInUse: return Errc::kBusy;
        case Outcome::kNotEnoughReplicas:
        case Outcome::kLimit: return Errc::kResourceExhausted;
        case Outcome::kOutOfRange: return Errc::kOutOfRange;
    }
    return Errc::kInvalidArgument;
}

}  // namespace

AppendResult append_result(const cluster::AppendDone& done) {
    switch (done.outcome) {
        case cluster::AppendOutcome::kCommitted:
            return {.outcome = AppendOutcome::kAppended,
                    .base_offset = done.offset.value_or(Offset{})};
        case cluster::AppendOutcome::kDuplicate:
            if (!done.offset) return {.outcome = AppendOutcome::kForgottenDuplicate};
            reached<"a retried batch is recognized">();
            return {.outcome = AppendOutcome::kDuplicate, .base_offset = *done.offset};
        case cluster::AppendOutcome::kOutcomeUnknown:
            return failed(Errc::kTimeout,
                          "the partition's leader changed during the append; the records may or "
                          "may not be there");
        case cluster::AppendOutcome::kNotLeader:
            return failed(Errc::kNotLeader,
                          "cannot append: this broker is not the partition's leader");
        case cluster::AppendOutcome::kBusy:
            return failed(Errc::kResourceExhausted,
                          "the partition is rolling a segment or has too much unacknowledged data; "
                          "nothing was appended, retry later");
        case cluster::AppendOutcome::kTooLarge:
            return failed(
                Errc::kTooLarge,
                "the record batch is too large for a segment or for the WAL buffer; raise the "
                "topic's walrus.segment.records or the brokers' ring_size_bytes");
        case cluster::AppendOutcome::kTooManyProducers:
            return failed(
                Errc::kResourceExhausted,
                "cannot append the batch of a new producer: the partition has reached its "
                "limit of idempotent producers; retry until idle producers have expired, "
                "reuse producers, or raise ring_size_bytes and memory_budget");
        case cluster::AppendOutcome::kOutOfOrder:
            return {.outcome = AppendOutcome::kOutOfOrderSequence};
        case cluster::AppendOutcome::kProducerFenced:
            return {.outcome = AppendOutcome::kProducerFenced};
    }
    return failed(Errc::kTimeout, "the outcome of the append is unknown");
}

AppendResult append_answer(const Result<std::string>& bytes) {
    AppendResult result;
    const auto answer = bytes ? decode_append_answer(*bytes) : bytes.error();
    if (!answer) {
        result.status = Error{Errc::kTimeout, answer.error().message};
        return result;
    }
    result.outcome = answer->outcome;
    result.base_offset = answer->base_offset;
    if (answer->error) result.status = *answer->error;
    return result;
}

Error command_error(std::string_view what, cluster::Outcome outcome) {
    std::string message = std::string(what) + ": " + cluster::outcome_name(outcome);
    if (outcome == cluster::Outcome::kNotEnoughReplicas)
        message += ": fewer brokers are available than the topic's min.insync.replicas";
    if (outcome == cluster::Outcome::kLimit)
        message += ": the cluster has reached one of its limits; `walrus-cli doctor` names it";
    return {errc_of(outcome), std::move(message)};
}

}  // namespace walrus::broker
