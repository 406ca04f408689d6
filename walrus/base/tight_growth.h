// Growth of containers that gain elements slowly and live long, such as indexes.
#pragma once

#include <cstddef>

namespace walrus {

// Makes space for `count` more elements in a vector or string.  The capacity grows by an eighth,
// because the usual doubling leaves up to half of it unused.
template <class Container>
void reserve_tightly(Container& container, std::size_t count) {
    if (container.size() + count <= container.capacity()) return;
    Container larger;  // std::string::reserve() would double an existing capacity.
    larger.reserve(container.size() + container.size() / 8 + count);
    larger.assign(container.begin(), container.end());
    container.swap(larger);
}

}  // namespace walrus
