// Batches and marks as fields of messages and files (base/wire.h).
#pragma once

#include "walrus/base/wire.h"
#include "walrus/records/batch.h"

namespace walrus::records {

template <class Io>
void fields(Io& io, wire::Like<Io, ProducerStamp>& v) {
    io(v.id, v.epoch, v.first_sequence);
}
template <class Io>
void fields(Io& io, wire::Like<Io, Batch>& v) {
    io(v.records, v.producer, v.preamble, v.data, v.is_summed);
}
template <class Io>
void fields(Io& io, wire::Like<Io, Mark>& v) {
    io(v.length, v.bytes, v.chain);
}

}  // namespace walrus::records
