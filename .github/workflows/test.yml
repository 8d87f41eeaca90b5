name: Test

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
  workflow_dispatch:
  schedule:
    - cron: "17 2 * * *"

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    # The tests install Debian packages, and create namespaces and mounts.
    container:
      image: node:24-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Own the checkout
        run: chown -R root:root .
      - run: npm run check
      - run: npm test
      - run: npm run test:system -- tour

  audit:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: npm audit --omit=dev --audit-level=high

  macos:
    runs-on: macos-15
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: bin/muster --version
      - run: npm test
        env:
          # Otherwise a test that is skipped for lack of root would count as a failure.
          CI: "false"
      - run: npm run build:bin
      - uses: actions/setup-node@v5
        with:
          node-version: 24
      - run: npm install --global ./dist/muster-cli-*.tgz && muster --version

  system:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 330
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4, 5, 6]
    container:
      image: node:24-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Own the checkout
        run: chown -R root:root .
      - uses: mamba-org/setup-micromamba@v2
      - run: npm run test:system -- --shard=${{ matrix.shard }}/6
        timeout-minutes: 300
      - name: Publish the table
        if: always()
        run: npm run --silent test:system -- --shard=${{ matrix.shard }}/6 --results | sed 's/^/    /' >> "$GITHUB_STEP_SUMMARY"
