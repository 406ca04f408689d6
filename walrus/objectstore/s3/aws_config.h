// AwsConfig: the AWS environment variables, and the profile in the shared configuration files.
#pragma once

#include <string>
#include <string_view>

#include "walrus/http/http_client.h"
#include "walrus/objectstore/options.h"

namespace walrus::objectstore::s3 {

// Thread-safe.  Each call reads the files again, so rotated keys take effect.
class AwsConfig {
public:
    AwsConfig(Environment environment, env::Env& disk)
        : environment_(std::move(environment)), disk_(disk) {}

    // Returns the value of an environment variable, or "".
    std::string variable(std::string_view name) const;
    std::string profile_name() const;
    // Returns the keys of the profile.  The credentials file overrides the config file.
    http::Fields profile() const;
    // Returns the endpoint that the environment or the profile gives to `service`, such as "s3",
    // or "".  kInvalidArgument: the profile names a services section that does not exist.
    Result<std::string> endpoint_url(const std::string& service) const;
    // Returns the configured endpoint of the Security Token Service, or else Amazon's.
    Result<std::string> sts_url(const std::string& region) const;
    // Returns the content of a token file without the surrounding white space.
    Result<std::string> read_token(const std::string& path) const;

private:
    // Adds the keys of one section of the file that `name` or else `default_file` selects.
    // A key that is indented below "PARENT =" gets the name "PARENT.KEY".
    void read_section(std::string_view name, std::string_view default_file,
                      const std::string& section, http::Fields& keys) const;

    const Environment environment_;
    env::Env& disk_;
};

}  // namespace walrus::objectstore::s3
