// ForgetQueue: who wrote longest ago, for a table that has to forget somebody.
//
// It is made from the whole table when one has to go, and serves for as many as the table held
// then; so nobody pays for it before, and each who goes costs next to nothing.
#pragma once

#include <algorithm>
#include <functional>
#include <utility>
#include <vector>

#include "walrus/records/batch.h"

namespace walrus::records {

class ForgetQueue {
public:
    // Where a producer wrote last.
    using LastWrite = std::pair<Offset, ProducerId>;

    // To be told of each write: what is in the queue has to lie before it.
    void wrote(Offset offset) {
        if (!writes_.empty() && offset <= writes_.front().first) writes_.clear();
    }

    // The lowest last write of a table that holds one at least.  `all()` gives those of all
    // producers as a vector; `holds(write)` says whether one is still the last of its producer.
    template <class All, class Holds>
    LastWrite take(const All& all, const Holds& holds) {
        for (;;) {
            if (writes_.empty()) {
                writes_ = all();
                std::ranges::sort(writes_, std::greater());
            }
            const LastWrite write = writes_.back();
            writes_.pop_back();
            if (holds(write)) return write;
        }
    }

private:
    std::vector<LastWrite> writes_;  // The lowest at the back.
};

}  // namespace walrus::records
