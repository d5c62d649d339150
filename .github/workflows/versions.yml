name: Versions of ORMs and drivers

on:
  schedule:
    - cron: "17 4 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  versions:
    runs-on: ubuntu-24.04
    # The same machine as in ci.yml.
    container:
      image: node:26-bookworm
      options: --init
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        versions: [oldest, latest]
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: git config --global --add safe.directory '*'
      - run: apt-get update && apt-get install -y --no-install-recommends postgresql mariadb-server
      - run: node tools/ensure.cjs
      - run: node test/suites/node/versions.ts "$VERSIONS"
        env:
          VERSIONS: ${{ matrix.versions }}
