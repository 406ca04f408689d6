// AdminPage: an answer of the admin server that takes more than a moment to make.
//
// The loop serves clients, so it only tells what is there, a little in each of its turns; the text
// is made of that on the thread that waits for it.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "walrus/base/result.h"

namespace walrus::node {

class AdminPage {
public:
    virtual ~AdminPage() = default;
    // On the loop, once in a turn, until it is false: all is gathered.
    virtual bool gather() = 0;
    // Once, after that; on any thread.
    virtual Result<std::string> write() = 0;
};
using AdminPagePtr = std::unique_ptr<AdminPage>;

// Makes the text of an answer, on any thread.
using Writing = std::function<Result<std::string>()>;

}  // namespace walrus::node
