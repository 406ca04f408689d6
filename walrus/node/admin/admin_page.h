// AdminPage: a response of the admin server that takes more than a moment to build.
//
// The event loop serves clients, so it only gathers the data, in slices.  Another thread formats
// the text.  A listing that grows with the metadata has many parts of a bounded size, and the next
// part is built only when the client has taken the previous one.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <string>

#include "walrus/base/result.h"
#include "walrus/net/loop.h"

namespace walrus::node {

// For each part, the methods are called in the order of their declaration.  A page may be destroyed
// on any thread.
class AdminPage {
public:
    virtual ~AdminPage() = default;

    // --- on the event loop ---
    // Gets the data for which the part needs other brokers.  `done` keeps the page alive.
    virtual void prepare(const std::function<void()>& done) { done(); }
    // Gathers one slice of the part.  Returns false when the part is complete.
    virtual bool gather() { return false; }

    // --- on any thread ---
    virtual Result<std::string> write() = 0;
    virtual bool has_next_part() const { return false; }
    // Returns about how much memory the page keeps until its next part.
    virtual std::size_t held_bytes() const { return 0; }
};
using AdminPagePtr = std::unique_ptr<AdminPage>;

// Runs prepare() and gather() for the page's next part, and then calls `done`.  Stops without that
// call once `is_wanted` returns false.
void gather_part(net::Loop& loop, const std::shared_ptr<AdminPage>& page,
                 const std::function<bool()>& is_wanted, const std::function<void()>& done);

// Formats the text of a response, on any thread.
using Writing = std::function<Result<std::string>()>;

}  // namespace walrus::node
