// The setting `security`: the credentials of a run, and the configuration of brokers and clients.
//
// All secrets are files in one directory outside the brokers' data directories, so no disk fault
// destroys them and no disk archive contains them.  None is ever part of a command line.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "harness/driver/settings.h"

namespace walrus::compare {

enum class SecurityMode : std::uint8_t { kNone, kTls, kScram, kTlsScram, kMutualTls };

// Copies may be used on any thread.  The methods that return configuration need the credentials.
class Security {
public:
    // Takes the settings security, tls and credentials_directory from `reader`, and loads the
    // credentials if the last one is set.  Fails with kInvalidArgument for a wrong value.
    static Result<Security> read(harness::SettingsReader& reader);

    // Creates credentials below `run_directory` for brokers at `places`, or loads those that an
    // earlier start has left there.  Only their owner can read them.
    Status create_credentials(const std::string& run_directory,
                              std::span<const harness::NodePlace> places);

    // Returns the value of the setting, such as "tls-scram".
    std::string_view name() const;
    bool is_on() const { return mode_ != SecurityMode::kNone; }
    bool has_tls() const { return is_on() && mode_ != SecurityMode::kScram; }
    bool has_scram() const {
        return mode_ == SecurityMode::kScram || mode_ == SecurityMode::kTlsScram;
    }
    bool authenticates() const { return has_scram() || mode_ == SecurityMode::kMutualTls; }
    // Returns "" until there are credentials.
    const std::string& credentials_directory() const { return directory_; }

    harness::Settings librdkafka_properties() const;
    harness::Settings java_properties() const;

    // Returns flags without their dashes.  The cluster secret is not among them.
    harness::Settings walrusd_flags(bool has_peers) const;
    std::string cluster_secret_file() const;

    harness::Settings kafka_broker_properties() const;
    std::vector<std::string> kafka_jvm_options() const;
    // Returns the words of a java command that run Kafka's storage tool with `arguments`, and that
    // add the SCRAM users.
    Result<std::vector<std::string>> kafka_format_arguments(
        std::vector<std::string> arguments) const;
    // Returns librdkafka's properties for a connection to Kafka's controller listener.
    harness::Settings kafka_controller_properties() const;

private:
    std::string path(std::string_view file) const;
    // Returns Kafka's name for the protocol of the client listener, such as "SASL_SSL".
    std::string protocol() const;
    Status write_credentials(const std::vector<std::string>& hosts) const;
    Status load_passwords();

    SecurityMode mode_ = SecurityMode::kNone;
    std::string directory_;
    std::string client_password_;
    std::string broker_password_;  // Kafka's brokers authenticate to each other with it.
};

}  // namespace walrus::compare
