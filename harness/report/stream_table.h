// The columns and the wording of a table of Kafka workloads.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "harness/report/table_model.h"

namespace walrus::harness {

// Returns the title of a table of this measure, such as "Produce and consume".
std::string_view stream_title(Measure measure);

// Sets the facts, columns and cells of `table`, whose lines are already in it.  A table with one
// system and distinct rates has the offered rate as its first column, and no row headings.
void fill_stream_table(const RunResult& result, Table& table);

// Returns how the line compares with its baseline, in one sentence, or "" if it is not compared.
std::string stream_comparison(const Line& line);

// Returns the sentences that define the columns, or none if no line is a Kafka workload.
std::vector<std::string> stream_definitions(const std::vector<Line>& lines);

}  // namespace walrus::harness
