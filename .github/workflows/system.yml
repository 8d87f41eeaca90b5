name: System tests

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
    inputs:
      release-tier:
        description: Also run the release tier
        type: boolean
        default: false
  workflow_call:
    inputs:
      release-tier:
        type: boolean
        default: false

permissions:
  contents: read

jobs:
  system:
    runs-on: ubuntu-24.04
    timeout-minutes: 350
    strategy:
      fail-fast: false
      # Every runner builds its images first, and has disk space for only some of them.
      matrix:
        tier: ${{ fromJSON(inputs.release-tier && '["suite", "release"]' || '["suite"]') }}
        shard: [1, 2, 3, 4, 5, 6]
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          # The upgrade tests build the previous release from the history.
          fetch-depth: 0
      - uses: ./.github/actions/debian
      - name: Run the tests
        timeout-minutes: 330
        run: in-debian npm run test:system -- --shard=${{ matrix.shard }}/6 ${{ matrix.tier == 'release' && '--release' || '' }}
      - name: Show the table
        if: ${{ !cancelled() }}
        run: |
          in-debian npm run --silent test:system -- --results \
            --shard=${{ matrix.shard }}/6 ${{ matrix.tier == 'release' && '--release' || '' }} |
            sed 's/^/    /' >> "$GITHUB_STEP_SUMMARY"

  # A new advisory should stop a release, but not an unrelated pull request.
  audit:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: npm audit --omit=dev --audit-level=high
