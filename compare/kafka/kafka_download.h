// Downloads an Apache Kafka broker with Maven.
#pragma once

#include <string>

#include "walrus/base/result.h"

namespace walrus::compare {

// Puts the jars of Kafka `version` into `directory`/libs, and returns that path.  An empty version
// selects the one in compare/kafka/pom.xml.  An earlier download is replaced only after the new one
// has succeeded.  `maven` is the path of mvn, or "" if it is not installed.
Result<std::string> download_kafka(const std::string& maven, const std::string& directory,
                                   const std::string& version);

}  // namespace walrus::compare
