name: Soak

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
    inputs:
      minutes:
        description: How long to run, at most 240
        type: number
        default: 120

permissions:
  contents: read

concurrency:
  group: soak

jobs:
  soak:
    runs-on: ubuntu-24.04
    # The same machine as in ci.yml.
    container:
      image: node:26-bookworm
      options: --init
    timeout-minutes: 350
    steps:
      - uses: actions/checkout@v7
        with:
          # Tests build released commits.
          fetch-depth: 0
          persist-credentials: false
      - run: git config --global --add safe.directory '*'
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - uses: ./.github/languages
      - name: Install the servers and tools, and pass CI first
        run: bash .ci/run all
      # A failure prints its seed and the command that repeats it.
      - run: npm run soak -- --minutes "$MINUTES"
        env:
          MINUTES: ${{ inputs.minutes || 120 }}
