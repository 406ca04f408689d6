// POSTs to the admin server as operations of a member.
#pragma once

#include "walrus/base/result.h"
#include "walrus/cluster/member/member.h"
#include "walrus/node/cluster/member_admin.h"

namespace walrus::node {

// kInvalidArgument: there is no such operation, or something of it is missing; the text says what
// it looks like.
Result<member::Operation> parse_operation(const OperationRequest& request);

// Converts an encoded member::SealPreview to JSON.
Result<std::string> seal_preview_document(std::string_view encoded);

}  // namespace walrus::node
