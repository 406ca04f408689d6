#include "walrus/broker/types.h"

namespace walrus::broker {

std::string_view append_outcome_name(AppendOutcome outcome) {
    switch (outcome) {
        case AppendOutcome::kAppended: return "appended";
        case AppendOutcome::kDuplicate: return "duplicate";
        case AppendOutcome::kForgottenDuplicate: return "forgotten-duplicate";
        case AppendOutcome::kOutOfOrderSequence: return "out-of-order-sequence";
        case AppendOutcome::kUnknownProducer: return "unknown-producer";
        case AppendOutcome::kProducerFenced: return "producer-fenced";
        case AppendOutcome::kFailed: return "failed";
        case AppendOutcome::kNotInTransaction: return "not-in-transaction";
        case AppendOutcome::kInvalidTimestamp: return "invalid-timestamp";
    }
    return "unknown";
}

std::uint64_t lag(Offset committed, const PartitionInfo& partition) {
    constexpr std::int64_t kBeginning = -2;
    if (client_offset(committed) == kBeginning) committed = partition.log_start_offset;
    return partition.high_watermark > committed ? partition.high_watermark - committed : 0;
}

}  // namespace walrus::broker
