// What tests make batches of and look into what was fetched with.
#pragma once

#include <cstdint>
#include <cstdio>
#include <string>
#include <vector>

#include "walrus/base/assert.h"
#include "walrus/broker/types.h"
#include "walrus/records/record_batch.h"
#include "walrus/records/test_make_batch.h"

namespace walrus::broker {

using records::make_batch;

// Ends the program with the error: what follows in the test could not be.
inline void must(const Status& status) {
    if (status) return;
    std::fprintf(stderr, "test: %s\n", status.error().to_string().c_str());
    WALRUS_ASSERT(status.has_value());
}

// How many batches were fetched; each must be intact.
inline std::size_t count_batches(const FetchedBatches& fetched) {
    must(fetched.status);
    std::string text;
    for (const Bytes piece : fetched.pieces) text += as_text(piece);
    WALRUS_ASSERT(text.size() == fetched.size_bytes);
    std::size_t count = 0;
    for (Bytes left = as_bytes(text); !left.empty(); ++count) {
        const auto view = records::RecordBatchView::parse(left);
        WALRUS_ASSERT(view.has_value());
        must(view->verify());
        left = left.subspan(view->size_bytes());
    }
    return count;
}

}  // namespace walrus::broker
