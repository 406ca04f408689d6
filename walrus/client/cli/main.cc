// walrus-cli: the program.  The only file of the room that reads the environment.
#include <unistd.h>

#include <cstdlib>
#include <string_view>

#include "walrus/client/cli/cli.h"
#include "walrus/net/tls/system_certificates.h"

namespace {

std::string variable(const char* name) {
    const char* value = std::getenv(name);
    return value == nullptr ? "" : value;
}

// Returns the variables whose names `is_wanted` accepts.
std::map<std::string, std::string, std::less<>> variables(bool (*is_wanted)(std::string_view)) {
    std::map<std::string, std::string, std::less<>> found;
    for (char** each = environ; *each != nullptr; ++each) {
        const std::string_view line = *each;
        const std::string name(line.substr(0, line.find('=')));
        if (is_wanted(name)) found[name] = variable(name.c_str());
    }
    return found;
}

bool is_aws_variable(std::string_view name) {
    return name.starts_with("AWS_") || name == "HOME" || name == "SSL_CERT_FILE";
}

bool is_broker_variable(std::string_view name) {
    return name.starts_with("WALRUS_") || name.starts_with("KAFKA_");
}

}  // namespace

int main(int argc, char** argv) {
    walrus::net::use_system_certificates();
    const walrus::client::Environment environment{
        .text_address = variable("WALRUS_ADDR"),
        .kafka_address = variable("WALRUS_KAFKA"),
        .admin_address = variable("WALRUS_ADMIN"),
        .admin_token = variable("WALRUS_ADMIN_TOKEN"),
        .sasl_password = variable("WALRUS_SASL_PASSWORD"),
        .tls = {.certificate = variable("WALRUS_TLS_CERT"),
                .key = variable("WALRUS_TLS_KEY"),
                .authority = variable("WALRUS_TLS_CA")},
        .state_home = variable("XDG_STATE_HOME"),
        .home = variable("HOME"),
        .no_colour = !variable("NO_COLOR").empty(),
        .dumb_terminal = variable("TERM") == "dumb",
        .aws_variables = variables(is_aws_variable),
        .broker_variables = variables(is_broker_variable)};
    return walrus::client::run_command_line(argc, argv, environment);
}
