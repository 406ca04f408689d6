// DiskProbe: times small durable writes, so that an idle disk can be compared with a busy one.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "walrus/base/stall_timer.h"
#include "walrus/cluster/member/jobs.h"
#include "walrus/env/env.h"

namespace walrus::member {

// Used on the loop.  `jobs` must be stopped before the probe or `env` is destroyed.
class DiskProbe {
public:
    DiskProbe(env::Env& env, const std::string& directory, Jobs& jobs)
        : env_(env), path_(env::join_path(directory, "probe")), jobs_(jobs) {}

    // Starts a write every few ticks if `is_wanted`.  Returns the age of the unfinished write.
    std::uint32_t tick(bool is_wanted) {
        constexpr std::uint32_t kPauseTicks = 4;
        if (!is_writing_ && ++idle_ticks_ >= kPauseTicks && is_wanted) {
            is_writing_ = true;
            idle_ticks_ = 0;
            jobs_.run([this] { return write(); },
                      [this](const Status& written) {
                          is_writing_ = false;
                          status_ = written;
                      });
            return 0;
        }
        return stall_.tick(is_writing_, 0);
    }

    // Returns the outcome of the last write.
    const Status& status() const { return status_; }

private:
    Status write() const {
        const auto file = env_.open(path_, {.create = true});
        if (!file) return file.error();
        const std::string block(env::kBlockSize, '\0');
        return (*file)->write_at(as_bytes(block), 0, env::Durability::kData);
    }

    env::Env& env_;
    const std::string path_;
    Jobs& jobs_;
    Status status_;
    StallTimer stall_;
    std::uint64_t idle_ticks_ = 0;
    bool is_writing_ = false;
};

}  // namespace walrus::member
