// The types of a Kafka workload as JSON, for child processes and workers.
#pragma once

#include <nlohmann/json_fwd.hpp>

#include "harness/streams/stream_check.h"

namespace walrus::harness {

// from_json throws nlohmann::json::exception if the document has another shape.
void to_json(nlohmann::json& json, const WriterJournal& journal);
void from_json(const nlohmann::json& json, WriterJournal& journal);
void to_json(nlohmann::json& json, const TopicFacts& value);
void from_json(const nlohmann::json& json, TopicFacts& value);
void to_json(nlohmann::json& json, const StreamEvidence& value);
void from_json(const nlohmann::json& json, StreamEvidence& value);
void to_json(nlohmann::json& json, const GeneratorPlan& value);
void from_json(const nlohmann::json& json, GeneratorPlan& value);
void to_json(nlohmann::json& json, const StreamPhase& value);
void from_json(const nlohmann::json& json, StreamPhase& value);
void to_json(nlohmann::json& json, const GeneratorStatus& value);
void from_json(const nlohmann::json& json, GeneratorStatus& value);
void to_json(nlohmann::json& json, const GeneratorPositions& value);
void from_json(const nlohmann::json& json, GeneratorPositions& value);
void to_json(nlohmann::json& json, const PhaseTally& value);
void from_json(const nlohmann::json& json, PhaseTally& value);
void to_json(nlohmann::json& json, const GeneratorRecord& value);
void from_json(const nlohmann::json& json, GeneratorRecord& value);

}  // namespace walrus::harness
