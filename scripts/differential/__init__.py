"""The differential test of Walrus against Apache Kafka.  README.md describes it."""
