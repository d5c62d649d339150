name: Mutation tests

on:
  schedule:
    - cron: "43 3 * * 0"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: mutate

jobs:
  mutate:
    runs-on: ubuntu-24.04
    # The same machine as in ci.yml.
    container:
      image: node:26-bookworm
      options: --init
    timeout-minutes: 350
    strategy:
      fail-fast: false
      matrix:
        area:
          [
            protocols,
            engine,
            shared-journal,
            reach,
            external,
            sql-common,
            mariadb,
            postgres-guard,
            sql,
            transactions,
            orm,
          ]
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: git config --global --add safe.directory '*'
      - run: apt-get update && apt-get install -y --no-install-recommends postgresql mariadb-server strace
      - run: node tools/ensure.cjs
      # With the results of the last run, only changed code and tests are mutated again.
      - uses: actions/cache/restore@v6
        with:
          path: node_modules/.cache/mutate
          key: mutate-${{ matrix.area }}-${{ github.run_id }}
          restore-keys: mutate-${{ matrix.area }}-
      - run: npm run mutate -- "$AREA"
        env:
          AREA: ${{ matrix.area }}
      - if: always()
        uses: actions/cache/save@v6
        with:
          path: node_modules/.cache/mutate
          key: mutate-${{ matrix.area }}-${{ github.run_id }}
