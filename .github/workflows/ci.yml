# This workflow has never run. It has only been checked with actionlint.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 3 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  linux:
    # Changes pass through .ci/run. Nightly and manual runs use .ci/soak.
    runs-on: ubuntu-latest
    timeout-minutes: 180
    container:
      # The scripts install Debian packages, and the tests mount disks and create network namespaces.
      # The tests use the oldest Go that is supported. packaging/build downloads the one for releases.
      image: golang:1.26-bookworm
      options: --privileged --init
      volumes:
        - /dev:/dev
    env:
      SCRIPT: ${{ (github.event_name == 'push' || github.event_name == 'pull_request') && 'run' || 'soak' }}
    steps:
      - uses: actions/checkout@v4
        with:
          # .ci/soak builds earlier releases from the history.
          fetch-depth: ${{ env.SCRIPT == 'soak' && '0' || '1' }}
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - uses: actions/cache@v4
        with:
          path: |
            /go/pkg/mod
            ~/.cache
          key: ${{ env.SCRIPT }}-${{ hashFiles('go.sum', '.ci/lib.sh') }}
          restore-keys: ${{ env.SCRIPT }}-
      - run: .ci/"$SCRIPT"

  test:
    strategy:
      fail-fast: false
      matrix:
        os: [macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 45
    env:
      CGO_ENABLED: "0"
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v5
        with:
          go-version: 1.26.x
      - run: go test ./...
      - run: go test -run . ./daemon/node ./internal/test/scenario
