#include "compare/kafka/rdkafka_handle.h"

#include <array>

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

Result<RdHandle> make_rd_handle(rd_kafka_type_t type, const harness::Settings& properties,
                                DeliveryCallback on_delivery, void* opaque) {
    client::RdConf conf(rd_kafka_conf_new());
    if (on_delivery != nullptr) rd_kafka_conf_set_dr_msg_cb(conf.get(), on_delivery);
    rd_kafka_conf_set_opaque(conf.get(), opaque);
    return new_kafka_client(type, std::move(conf), properties);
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
