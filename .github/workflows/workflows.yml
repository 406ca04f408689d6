# Are the workflows themselves good ones?
name: workflows
on:
  pull_request:
    paths: ['.github/**']
permissions:
  contents: read
jobs:
  lint:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v4
      - name: Look at the workflows
        run: go run github.com/rhysd/actionlint/cmd/actionlint@v1.7.12
