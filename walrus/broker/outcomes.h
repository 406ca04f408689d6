// What the cluster's outcomes are to a broker's callers: the tables.
#pragma once

#include <string>
#include <string_view>

#include "walrus/base/result.h"
#include "walrus/broker/types.h"
#include "walrus/cluster/segments/output.h"

namespace walrus::broker {

AppendResult append_result(const cluster::AppendDone& done);
// Of an AppendCall; what did not come or cannot be read may have been appended: kTimeout.
AppendResult append_answer(const Result<std::string>& bytes);
// Of a command of the metadata log that was not applied.
Error command_error(std::string_view what, cluster::Outcome outcome);

}  // namespace walrus::broker
