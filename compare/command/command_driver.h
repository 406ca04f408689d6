// The driver "command": any system that a start command and a client program describe.
#pragma once

#include <memory>
#include <string>

#include "harness/driver/driver.h"

namespace walrus::compare {

// `path` is the value of the environment variable PATH.
std::unique_ptr<harness::Driver> make_command_driver(std::string path);

}  // namespace walrus::compare
