// Checks that a principal can see and copy everything.  Brokers leave the topics and groups that a
// principal may not describe out of their listings, and report no error.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "walrus/client/backup/observer.h"
#include "walrus/client/kafka_nodes.h"

namespace walrus::client::backup {

// Returns an error that explains `omission`, unless the user allows an incomplete copy.
Status report_omission(const std::string& omission, const Observer& observer);

// Reports an omission if the source may be hiding groups or, with `needs_all_topics`, topics.
Status check_nothing_is_hidden(KafkaNodes& source, bool needs_all_topics, const Observer& observer);

// Returns true if the source has an authorizer.  It may then protect its topics even without a
// stored ACL, because an operation that no ACL allows is denied.
Result<bool> has_authorization(KafkaNodes& source);

// Fails unless every broker of the target has authorization on.  `flag` is the option by which the
// user accepts that the copied topics are open to every client.
Status check_authorization_is_on(KafkaNodes& target, std::string_view flag);

enum class ClusterRole : std::uint8_t { kSource, kTarget };

// Fails if the last refresh() of `nodes` shows that the principal lacks a permission on `topic`
// that any step of a copy requires.
Status check_topic_permissions(const KafkaNodes& nodes, const std::string& topic, ClusterRole role);

}  // namespace walrus::client::backup
