#include "walrus/broker/transactions/logs/transaction_entries.h"

#include <utility>

#include "walrus/base/fields.h"
#include "walrus/cluster/metadata/coordinator_logs.h"

namespace walrus::broker {
namespace {

// The metadata counts producer ids from 1, and programs that read JSON are exact below 2^53.
constexpr cluster::ProducerId kFirstLoggedProducer = std::uint64_t{1} << 52;
constexpr std::size_t kLoggedHeaderBytes = 3 * sizeof(std::uint64_t);

}  // namespace

cluster::ProducerId logged_producer_id(cluster::ProducerId unique, std::uint32_t log) {
    return kFirstLoggedProducer + unique * cluster::kCoordinatorLogs + (log - 1);
}

std::optional<std::uint32_t> log_in_producer_id(cluster::ProducerId producer) {
    if (producer < kFirstLoggedProducer) return std::nullopt;
    return static_cast<std::uint32_t>(producer % cluster::kCoordinatorLogs) + 1;
}

std::string transactional_id_key(std::string_view name) {
    return std::string(kTransactionalIdKeys).append(name);
}

std::string transactional_producer_key(cluster::ProducerId producer) {
    std::string key = "y";
    put(key, producer);
    return key;
}

std::uint64_t logged_id_bytes(std::string_view name) {
    static const std::size_t fixed_bytes = transactional_id_key("").size() +
                                           encode(LoggedTransaction()).size() +
                                           transactional_producer_key(0).size();
    return fixed_bytes + 2 * name.size();
}

std::string encode(const LoggedTransaction& logged) {
    const std::string transaction = encode(logged.transaction);
    std::string value;
    value.reserve(kLoggedHeaderBytes + transaction.size());
    put(value, logged.transaction.serial);
    put(value, logged.changed);
    put(value, logged.recovery);
    value += transaction;
    return value;
}

LoggedTransaction decode_logged_transaction(std::string_view value) {
    if (value.size() < kLoggedHeaderBytes) return {};
    std::optional<Transaction> transaction = decode_transaction(value.substr(kLoggedHeaderBytes));
    if (!transaction) return {};
    LoggedTransaction logged{*std::move(transaction)};
    Fields header(as_bytes(value));
    logged.transaction.serial = header.take<std::uint64_t>();
    logged.changed = header.take<cluster::Index>();
    logged.recovery = header.take<cluster::Index>();
    return logged;
}

void put_transactional_id(CoordinatorState& log, const std::string& name,
                          cluster::ProducerId old_producer, cluster::ProducerId producer,
                          std::string value) {
    log.put(transactional_id_key(name), std::move(value));
    if (producer == old_producer) return;
    if (old_producer != 0) log.put(transactional_producer_key(old_producer), "");
    if (producer != 0) log.put(transactional_producer_key(producer), name);
}

}  // namespace walrus::broker
