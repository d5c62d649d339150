name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  part:
    name: ${{ matrix.part }}
    strategy:
      fail-fast: false
      matrix:
        # A job begins on a bare machine, which remembers no suite.
        part:
          - checks
          - core
          - installs
          - suite go
          - suite java
          - suite node
          - suite php-ruby
          - suite python
          - suite stacks
          - suite databases
          - suite sqlite
          - suite simulations
          - suite released
          - suite sidecar
          - suite protocols
          - suite recovery
          - suite replicas
          - suite servers
          - suite deployment
          - suite lab
          - suite bench
          - suite manual
    runs-on: ubuntu-24.04
    # Debian 12, as root: .ci/run installs Debian's packages.
    container:
      image: node:26-bookworm
      # Tests kill processes whose parent is gone: an init process has to reap them.
      options: --init
    timeout-minutes: 40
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
      - run: bash .ci/run $PART
        env:
          PART: ${{ matrix.part }}

  # One status for branch protection, whatever the number of parts. GitHub would count a skipped job as passed.
  ci:
    needs: part
    if: always()
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    steps:
      - run: test "$RESULT" = success
        env:
          RESULT: ${{ needs.part.result }}
