#include "harness/workload/scraped_cost.h"

#include <gtest/gtest.h>

#include <string>

namespace walrus::harness {
namespace {

std::string collector_page(const std::string& cpu_s, const std::string& start_s = "1.7E9") {
    return "# TYPE process_cpu_seconds_total counter\nprocess_cpu_seconds_total " + cpu_s +
           "\nprocess_start_time_seconds " + start_s +
           "\nprocess_resident_memory_bytes 1.048576E8\n";
}

TEST(ScrapedCost, AddsUpTheBrokers) {
    const BrokerCost cost = scraped_cost_between({collector_page("10"), collector_page("0.5")},
                                                 {collector_page("12.25"), collector_page("1.25")});
    EXPECT_EQ(cost.cpu_ns, 3'000'000'000U);
    EXPECT_EQ(describe_scraped_cost(cost, 2'000'000'000), "1.50 CPUs and 200 MiB on 2 brokers");
}

TEST(ScrapedCost, IsUnknownAfterARestartOrAMissingPage) {
    const std::vector<std::string> before = {collector_page("10"), collector_page("10")};
    for (const std::string& second : {collector_page("3"), collector_page("11", "1.8E9"),
                                      collector_page("NaN"), std::string()}) {
        EXPECT_EQ(scraped_cost_between(before, {collector_page("90"), second}).cpu_ns, 0U)
            << second;
    }
    EXPECT_EQ(scraped_cost_between({}, before).cpu_ns, 0U);
}

TEST(ScrapedCost, ReadsLabelsTimestampsAndTheJvmsOwnCounter) {
    for (const char* page :
         {"process_cpu_seconds_total 2.5", "process_cpu_seconds_total 2.5 1700000000000\r\n",
          "x_process_cpu_seconds_total 9\nprocess_cpu_seconds_total{job=\"a } 7\",} 2.5\n",
          "java_lang_OperatingSystem_ProcessCpuTime 2.5E9\n"}) {
        const auto process = parse_process_metrics(page);
        ASSERT_TRUE(process) << page;
        EXPECT_EQ(process->cpu_s, 2.5) << page;
    }
    EXPECT_FALSE(parse_process_metrics("<html>process_cpu_seconds_total 1</html>"));
    EXPECT_FALSE(parse_process_metrics("java_lang_OperatingSystem_ProcessCpuTime -1.0\n"));
}

}  // namespace
}  // namespace walrus::harness
