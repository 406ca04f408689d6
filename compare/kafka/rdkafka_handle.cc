#include "compare/kafka/rdkafka_handle.h"

#include <array>
#include <span>

#include "compare/kafka/properties/tls_settings.h"

namespace walrus::compare {

Status delivery_status(const rd_kafka_message_t& message) {
    if (message.err == RD_KAFKA_RESP_ERR_NO_ERROR) return {};
    Error error = rd_error(message.err, "produce");
    error.code = Errc::kTimeout;
    if (rd_kafka_message_status(&message) == RD_KAFKA_MSG_STATUS_NOT_PERSISTED) {
        error.code =
            message.err == RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE ? Errc::kTooLarge : Errc::kClosed;
    }
    return error;
}

Result<RdHandle> make_rd_handle(rd_kafka_type_t type, const harness::Settings& properties) {
    return new_kafka_client(type, client::RdConf(rd_kafka_conf_new()), properties);
}

rd_kafka_resp_err_t request_metadata(rd_kafka_t& client, bool all_topics, int timeout_ms) {
    const rd_kafka_metadata_t* metadata = nullptr;
    const auto code =
        rd_kafka_metadata(&client, all_topics ? 1 : 0, nullptr, &metadata, timeout_ms);
    if (code == RD_KAFKA_RESP_ERR_NO_ERROR) rd_kafka_metadata_destroy(metadata);
    return code;
}

rd_kafka_resp_err_t look_up_offsets(rd_kafka_t& client, rd_kafka_topic_partition_list_t& partitions,
                                    std::int64_t which, int timeout_ms) {
    const std::span entries(partitions.elems, partitions.elems + partitions.cnt);
    for (auto& entry : entries) {
        entry.offset = which;
        entry.err = RD_KAFKA_RESP_ERR_NO_ERROR;
    }
    const auto code = rd_kafka_offsets_for_times(&client, &partitions, timeout_ms);
    if (code != RD_KAFKA_RESP_ERR_NO_ERROR) return code;
    for (const auto& entry : entries) {
        if (entry.err != RD_KAFKA_RESP_ERR_NO_ERROR) return entry.err;
        if (entry.offset < 0) return RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE;
    }
    return code;
}

harness::Settings live_properties(rd_kafka_t& handle, const harness::Settings& asked) {
    harness::Settings live;
    for (const auto& [name, value] : asked) {
        std::array<char, 256> text{};
        std::size_t size = text.size();
        if (rd_kafka_conf_get(rd_kafka_conf(&handle), name.c_str(), text.data(), &size) ==
            RD_KAFKA_CONF_OK) {
            live[name] = text.data();
        }
    }
    return live;
}

}  // namespace walrus::compare
