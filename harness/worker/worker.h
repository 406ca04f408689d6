// Workers generate the load of a Kafka workload on other machines.
//
// No credentials are sent to a worker.  It accepts only the cluster's address and properties that
// tune the client, and takes TLS and SASL settings from its own properties file.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "harness/driver/driver.h"
#include "harness/streams/load_generator.h"

namespace walrus::harness {

// Returns the token in the file, without surrounding white space.  Fails with kNotFound if the file
// does not exist, and with kInvalidArgument if the token is shorter than 16 characters.
Result<std::string> read_worker_token(const std::string& path);

// Returns true if a benchmark may give this driver setting to a worker.
bool is_worker_setting(std::string_view name);

struct WorkerOptions {
    std::string listen;  // "HOST:PORT".  Port 0 selects a free port.
    std::string token;
    std::string client_file;  // May be empty.
    std::function<void(const std::string&)> log;
};

// Serves one benchmark at a time until the process ends.  Returns only if it cannot listen.
Status serve_worker(const Driver& driver, const WorkerOptions& options);

// Opens a session on each worker and returns a generator that divides the clients among them.
// `settings` are those of Streams::client_settings().  `clock` must outlive the generator.
Result<std::unique_ptr<LoadGenerator>> connect_workers(const std::vector<std::string>& addresses,
                                                       const std::string& token,
                                                       const Settings& settings, PacedClock& clock);

}  // namespace walrus::harness
