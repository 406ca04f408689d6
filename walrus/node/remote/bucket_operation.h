// BucketOperation: the state of an admin request whose work can outlast the request.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "walrus/base/result.h"
#include "walrus/cluster/member/jobs.h"

namespace walrus::node {

// Used on the main loop.
class BucketOperation : public std::enable_shared_from_this<BucketOperation> {
public:
    struct Progress {
        std::uint64_t done = 0;
        std::uint64_t total = 0;
    };

    // `jobs` must live until the operation has finished.
    BucketOperation(member::Jobs& jobs, std::function<void()> on_finish)
        : jobs_(jobs), on_finish_(std::move(on_finish)) {}

    // Runs `work` on another thread, and passes its Result's value to `next`.  An error finishes
    // the operation instead.  Nothing is called once the operation has finished.
    template <class Work, class Next>
    void run(Work work, Next next) {
        jobs_.run(std::move(work),
                  [self = shared_from_this(), next = std::move(next)](auto outcome) {
                      if (self->result_) return;
                      outcome ? next(*std::move(outcome)) : self->finish(outcome.error());
                  });
    }
    // Runs `work` on another thread, and finishes with its result.
    void finish_with(std::function<Result<std::string>()> work) {
        run(std::move(work), [this](std::string document) { finish(std::move(document)); });
    }
    // Sets the result, which is a JSON document.  Only the first call has an effect.
    void finish(Result<std::string> result) {
        if (result_) return;
        result_ = std::move(result);
        on_finish_();
    }
    const std::optional<Result<std::string>>& result() const { return result_; }

    Progress progress;

private:
    member::Jobs& jobs_;
    const std::function<void()> on_finish_;
    std::optional<Result<std::string>> result_;
};
using BucketOperationPtr = std::shared_ptr<BucketOperation>;

}  // namespace walrus::node
