// The MinIO server that the harness starts for a scenario or a row with `object_store = true`.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "harness/driver/ports.h"
#include "harness/driver/steps.h"
#include "harness/driver/supervised_process.h"
#include "harness/resilience/network/object_store_proxy.h"

namespace walrus::harness {

class ObjectStoreServer final : public RowObjectStore {
public:
    // Fails with kUnsupported if MinIO is not on PATH.
    static Status check_present();
    // Returns the server's directory.  It is beside that of the system, so that no fault of the
    // nodes' disks affects it.
    static std::string directory_beside(const std::string& system) { return system + "-minio"; }
    // Starts a server with the empty bucket "harness" in `directory`.  Each place gets the AWS
    // environment variables that lead its node there through the proxy.
    static Result<std::unique_ptr<ObjectStoreServer>> start(Network* network,
                                                            const std::string& directory,
                                                            std::vector<NodePlace>& places);
    // Implements RowObjectStoreFactory.
    static Result<std::unique_ptr<RowObjectStore>> start_for_row(const std::string& directory,
                                                                 std::vector<NodePlace>& places);
    explicit ObjectStoreServer(std::string directory) : directory_(std::move(directory)) {}

    ObjectStoreProxy& proxy() { return *proxy_; }
    Status run(const StepCall& call) override;
    Status check_alive() override;

private:
    // Starts MinIO, and waits until it accepts connections.
    Status launch(std::uint16_t port);
    // Returns the sorted keys of the bucket's objects that start with `prefix`.
    std::vector<std::string> keys(const std::string& prefix) const;
    // Downloads the step's objects with curl, through the first node's proxy.
    Status download(const StepCall& call);

    const std::string directory_;
    SystemRandom random_;
    PortPicker ports_{random_};
    std::string secret_;
    std::uint32_t nodes_ = 0;
    std::unique_ptr<SupervisedProcess> process_;
    std::unique_ptr<ObjectStoreProxy> proxy_;
};

}  // namespace walrus::harness
