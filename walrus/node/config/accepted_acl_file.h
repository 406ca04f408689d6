// Recognizes an ACL file whose rewriting was interrupted, also after a restart.
//
// The beginning of an ACL file can be valid and allow more than the whole: "deny * read topic:pay"
// is the beginning of "deny * read topic:payroll".  The content alone cannot show that, so a broker
// keeps a copy of the file that it last accepted.  The copy is "accepted-acl-file" in the broker's
// directory, and holds WatchedFile::identity, a line feed, and the content.  It is never enforced.
#pragma once

#include <string>

#include "walrus/node/config/config.h"
#include "walrus/node/config/file_watcher.h"

namespace walrus::node {

// Stores the copy durably in `node_dir`, which must exist.  It blocks on the file system.
Status store_accepted_acl_file(const std::string& node_dir, const WatchedFile& file);

// Fails with kInvalidArgument if `file` is the accepted file, cut short in place.  A file that has
// replaced the accepted one is complete, and removing whole lines is an edit.
Status check_acl_file_is_whole(const Config& config, const WatchedFile& file);

}  // namespace walrus::node
