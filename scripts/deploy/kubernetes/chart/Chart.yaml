apiVersion: v2
name: walrus
description: A cluster of Walrus brokers for Kafka clients
type: application
version: 0.6.0
appVersion: 0.6.0
