"""The fixture library of the end-to-end tests: brokers, clusters, ports and wire formats."""
