// Parses the ACL file.  rules.h shows the syntax.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "walrus/net/tls/distinguished_name.h"
#include "walrus/node/access/acl_tokens.h"
#include "walrus/node/access/rules.h"

namespace walrus::node {
namespace {

// The lists of a line are multiplied out, so their product needs a limit.
constexpr std::size_t kMaxAclsPerLine = 10'000;

Error invalid(std::string message) {
    return {Errc::kInvalidArgument, std::move(message)};
}

std::optional<Resource> parse_resource_type(std::string_view word) {
    const std::string keyword = to_keyword(word);
    if (keyword == "topic") return Resource::kTopic;
    if (keyword == "group") return Resource::kGroup;
    if (keyword == "transaction" || keyword == "transactionalid") return Resource::kTransaction;
    return std::nullopt;
}

Result<std::uint32_t> parse_operation_list(std::string_view list) {
    std::uint32_t operations = 0;
    for (const std::string& word : split_list(list)) {
        const auto parsed = parse_operation(word);
        if (!parsed) return parsed.error();
        operations |= *parsed;
    }
    if (operations == 0) return invalid("the list of operations is empty");
    return operations;
}

// Sets the name of the resource.  A trailing '*' makes the name a prefix.
void set_resource_name(Rule& rule, std::string_view name) {
    rule.is_prefix = name.ends_with('*');
    rule.name = name.substr(0, name.size() - (rule.is_prefix ? 1 : 0));
}

// --- the literal reading ---

// Splits at spaces and tabs.  Double quotation marks can enclose a whole word.
std::optional<std::vector<std::string>> split_literally(std::string_view line) {
    constexpr std::string_view kBlank = " \t";
    std::vector<std::string> words;
    for (;;) {
        line.remove_prefix(std::min(line.find_first_not_of(kBlank), line.size()));
        if (line.empty() || line.front() == '#') return words;
        const bool is_quoted = line.front() == '"';
        if (is_quoted) line.remove_prefix(1);
        const std::size_t end = is_quoted ? line.find('"') : line.find_first_of(kBlank);
        if (is_quoted && end == std::string_view::npos) return std::nullopt;
        words.emplace_back(line.substr(0, end));
        line.remove_prefix(std::min(end, line.size()) + (is_quoted ? 1 : 0));
    }
}

// Reads a line with every name taken character for character, or returns nothing if the line has
// no such reading.  It applies in addition to the intended reading, because a consumer group can
// really be named "a,b".
std::optional<Rule> read_literally(std::string_view line) {
    auto words = split_literally(line).value_or(std::vector<std::string>());
    const bool is_super = words.size() == 2 && words[0] == "super";
    if (is_super) words = {"allow", words[1], "all", "everything"};
    const bool has_host = words.size() == 6 && words[4] == "from";
    if (words.size() != 4 && !has_host) return std::nullopt;
    if (words[0] != "allow" && words[0] != "deny") return std::nullopt;
    const auto operations = parse_operation_list(words[2]);
    if (words[1].starts_with("User:")) words[1].erase(0, 5);
    if (!operations || words[1].empty()) return std::nullopt;

    Rule rule{.allows = words[0] == "allow", .operations = *operations, .is_super = is_super};
    rule.add_implied();
    rule.who = words[1];
    if (has_host) rule.set_host(words[5]);
    if (words[3] == "cluster") rule.on = Resource::kCluster;
    if (words[3] == "cluster" || words[3] == "everything") return rule;
    const std::size_t colon = words[3].find(':');
    if (colon == std::string::npos || colon + 1 == words[3].size()) return std::nullopt;
    rule.on = parse_resource_type(words[3].substr(0, colon));
    if (!rule.on) return std::nullopt;
    set_resource_name(rule, words[3].substr(colon + 1));
    return rule;
}

// --- the intended reading ---

// The ACLs of one line, and the reasons why other parts of the line can never match.
struct ParsedLine {
    std::vector<Rule> rules;
    std::vector<std::string> problems;
};

// Removes Kafka's "User:" from the front of a principal.  Returns false if it is not there.
bool remove_user_prefix(std::string& name) {
    if (to_keyword(name.substr(0, 5)) != "user:") return false;
    name.erase(0, std::min(name.find_first_not_of(' ', 5), name.size()));
    return true;
}

// Returns why an unquoted principal is probably not what its author meant, or "".
std::string principal_mistake(const std::string& name, bool has_user_prefix) {
    const std::string keyword = to_keyword(name);
    if (keyword == "anonymous" && name != kAnonymous && name.size() == kAnonymous.size())
        return fmt::format(
            "principal '{0}' does not match unauthenticated clients; write ANONYMOUS for those, or "
            "\"{0}\" in quotation marks for a user of that name",
            name);
    if (!has_user_prefix && (keyword.starts_with("group:") || keyword.starts_with("role:")))
        return fmt::format("principal '{}' has an unsupported type; list the users instead", name);
    if (has_outer_quote(name) || (name.find(';') != std::string::npos && !is_subject(name)))
        return fmt::format(
            "principal '{}' has a stray quotation mark or semicolon; separate principals with "
            "commas, and put unusual names in quotation marks",
            name);
    return {};
}

Result<std::vector<std::string>> parse_principals(const AclField& field, ParsedLine& line) {
    std::vector<AclItem> items = field.items;
    // The commas of a certificate subject do not separate principals.
    if (field.text.find('=') != std::string::npos &&
        std::ranges::none_of(items, &AclItem::is_quoted)) {
        std::string whole = field.text;
        remove_user_prefix(whole);
        if (is_subject(whole) || std::ranges::any_of(items, is_subject, &AclItem::text))
            items = {{.text = field.text}};
    }
    std::vector<std::string> principals;
    for (AclItem& item : items) {
        const bool has_user_prefix = remove_user_prefix(item.text);
        if (item.text.empty()) return invalid("the principal is empty");
        std::string mistake = item.is_quoted ? "" : principal_mistake(item.text, has_user_prefix);
        if (mistake.empty() && item.text.find('=') != std::string::npos && items.size() == 1 &&
            !item.is_quoted && item.text.find(',') != std::string::npos &&
            !net::distinguished_name_key(item.text))
            mistake = fmt::format(
                "principal '{}' is not a valid certificate subject; in a list of principals, put "
                "each subject in quotation marks",
                item.text);
        if (mistake.empty())
            principals.push_back(std::move(item.text));
        else
            line.problems.push_back(std::move(mistake));
    }
    if (items.empty()) return invalid("the principal is empty");
    return principals;
}

// Any text can name a consumer group or transactional id.  Returns true if an unquoted name looks
// like a pattern or list in some other syntax.
bool looks_like_pattern(std::string_view name) {
    return name.find('*') != std::string_view::npos || has_outer_quote(name) ||
           name.starts_with('[') || name.ends_with(']') || name.ends_with(';') ||
           name.find_first_of("{}") != std::string_view::npos;
}

// Appends the resources of one item, such as "topic:a".  Only their resource fields are set.
// `type` is the type of the previous item, which an item without a type inherits.
Status parse_resource(const AclItem& item, std::optional<Resource>& type, std::vector<Rule>& to,
                      ParsedLine& line) {
    std::string name = item.text;
    const std::string keyword = to_keyword(name);
    const bool is_cluster = keyword == "cluster" || keyword == "cluster:kafkacluster";
    if (is_cluster || keyword == "everything") {
        // Guessing wrong could grant rights on the whole cluster.
        if (type)
            return invalid(fmt::format(
                "'{}' is ambiguous after a resource name; put it first, or give it a type", name));
        to.push_back({.on = is_cluster ? std::optional(Resource::kCluster) : std::nullopt});
        return {};
    }
    if (const std::size_t colon = name.find(':'); colon != std::string::npos) {
        if (const auto named = parse_resource_type(name.substr(0, colon))) {
            type = named;
            name.erase(0, colon + 1);
        }
    }
    // A topic name cannot contain a comma, so a comma is a separator even within quotation marks.
    const auto names = type == Resource::kTopic ? split_list(name) : std::vector{name};
    if (!type || name.empty() || names.empty())
        return invalid(
            fmt::format("invalid resource '{}'; expected topic:NAME, group:NAME, transaction:ID, "
                        "cluster or everything (a name can end in *)",
                        item.text));
    for (const std::string& each : names) {
        Rule rule{.on = type};
        set_resource_name(rule, each.starts_with("topic:") && type == Resource::kTopic
                                    ? each.substr(each.find(':') + 1)
                                    : each);
        if (type != Resource::kTopic && !item.is_quoted && looks_like_pattern(rule.name))
            line.problems.push_back(fmt::format(
                "'{}' is not a supported pattern; * works only at the end of a name, and a literal "
                "name with such characters needs quotation marks",
                each));
        else
            to.push_back(std::move(rule));
    }
    return {};
}

std::string joined_items(const AclField& field) {
    std::string text;
    for (const AclItem& item : field.items) text += item.text + ",";
    return text;
}

bool is_keyword(const AclField& field, std::string_view keyword) {
    return field.items.size() == 1 && to_keyword(field.items[0].text) == keyword;
}

void add_if_effective(const Rule& rule, ParsedLine& line) {
    std::string problem = rule.why_ineffective();
    if (problem.empty())
        line.rules.push_back(rule);
    else if (std::ranges::find(line.problems, problem) == line.problems.end())
        line.problems.push_back(std::move(problem));
}

Result<ParsedLine> parse_fields(std::vector<AclField> fields) {
    const bool is_super = fields.size() == 2 && is_keyword(fields[0], "super");
    if (is_super) fields = {{{{"allow"}}}, fields[1], {{{"all"}}}, {{{"everything"}}}};
    const bool allows = is_keyword(fields[0], "allow");
    const bool has_host = fields.size() == 6 && is_keyword(fields[4], "from");
    if ((!allows && !is_keyword(fields[0], "deny")) || (fields.size() != 4 && !has_host))
        return invalid(
            "expected 'allow|deny PRINCIPAL OPERATIONS RESOURCE [from HOST]' or 'super PRINCIPAL', "
            "such as 'allow alice read topic:orders'");
    ParsedLine line;
    const auto principals = parse_principals(fields[1], line);
    if (!principals) return principals.error();
    const auto operations = parse_operation_list(joined_items(fields[2]));
    if (!operations) return operations.error();
    std::vector<Rule> resources;
    std::optional<Resource> type;
    for (const AclItem& item : fields[3].items)
        WALRUS_RETURN_IF_ERROR(parse_resource(item, type, resources, line));
    const std::vector<std::string> hosts = split_list(has_host ? joined_items(fields[5]) : "*");
    if (fields[3].items.empty() || hosts.empty()) return invalid("a list is empty");
    if (const std::size_t count = principals->size() * resources.size() * hosts.size();
        count > kMaxAclsPerLine)
        return invalid(fmt::format("the lists of this line make {} ACLs, the limit is {}", count,
                                   kMaxAclsPerLine));

    for (Rule& rule : resources) {
        rule.allows = allows;
        rule.is_super = is_super;
        rule.operations = *operations;
        rule.add_implied();
        for (const std::string& principal : *principals) {
            rule.who = principal;
            for (const std::string& host : hosts) {
                rule.set_host(host);
                add_if_effective(rule, line);
            }
        }
    }
    return line;
}

Result<ParsedLine> read_as_intended(std::string_view text, bool joins_lists) {
    auto fields = split_acl_line(text, joins_lists);
    if (!fields) return fields.error();
    if (fields->empty()) return ParsedLine();
    return parse_fields(*std::move(fields));
}

// Returns both readings of a line, or why it has no intended reading.
ParsedLine parse_line(std::string_view text) {
    Result<ParsedLine> line = read_as_intended(text, true);
    if (!line) {
        // The comma in "read, topic:a" ends a list instead of continuing it.
        if (auto other = read_as_intended(text, false)) line = std::move(other);
    }
    if (!line) return {.rules = {}, .problems = {line.error().message}};
    std::optional<Rule> literal = read_literally(text);
    if (!literal) return *std::move(line);
    const bool is_same = std::ranges::any_of(line->rules, [&](const Rule& rule) {
        return rule.who == literal->who && rule.name == literal->name && rule.host == literal->host;
    });
    literal->is_listed = false;
    if (!is_same) line->rules.push_back(*std::move(literal));
    return *std::move(line);
}

}  // namespace

Result<std::shared_ptr<const Rules>> Rules::parse(const std::string& path, std::string_view text) {
    if (text.starts_with("\xFF\xFE") || text.starts_with("\xFE\xFF"))
        return invalid(fmt::format("ACL file {} is encoded as UTF-16; save it as UTF-8", path));
    if (text.starts_with("\xEF\xBB\xBF")) text.remove_prefix(3);
    const auto rules = std::make_shared<Rules>();
    std::vector<std::string> problems;
    for (std::size_t number = 1; !text.empty(); ++number) {
        const std::string_view line = text.substr(0, text.find_first_of("\r\n"));
        text.remove_prefix(line.size());
        text.remove_prefix(text.starts_with("\r\n") ? 2 : std::min<std::size_t>(text.size(), 1));
        const ParsedLine parsed = parse_line(line);
        for (const std::string& problem : parsed.problems)
            problems.push_back(fmt::format("ACL file {}:{}: {}", path, number, problem));
        rules->rules_.insert(rules->rules_.end(), parsed.rules.begin(), parsed.rules.end());
    }
    if (!problems.empty()) return invalid(fmt::format("{}", fmt::join(problems, "\n")));
    return std::shared_ptr<const Rules>(rules);
}

}  // namespace walrus::node
