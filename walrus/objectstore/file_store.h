// An ObjectStore in a directory, which all brokers must share.
#pragma once

#include <memory>
#include <string>

#include "walrus/env/env.h"
#include "walrus/objectstore/object_store.h"

namespace walrus::objectstore {

// An interrupted put() can leave the file "KEY.new", which list() and remove() treat as an object.
// `disk` must outlive the store.
std::unique_ptr<ObjectStore> make_file_store(env::Env& disk, std::string directory);

}  // namespace walrus::objectstore
