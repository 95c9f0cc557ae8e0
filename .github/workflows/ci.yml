# The steps are in `cargo xtask ci`. It runs as root, because some suites create network namespaces.
name: ci
on: {push: {branches: [main]}, pull_request: {}}
permissions: {contents: read}
jobs:
  ci:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v6
      - run: mkdir target && rustc -vV > target/rustc-version
      - uses: actions/cache@v5
        with: {path: ~/.cache/ferrod/crates, key: "ferrod-${{ hashFiles('target/rustc-version', 'Cargo.lock', 'Cargo.toml') }}"}
      - run: sudo env "PATH=$PATH" "HOME=$HOME" .ci/run

  # Everything that needs no other software, on systems on which `cargo xtask ci` cannot run.
  systems:
    strategy:
      fail-fast: false
      matrix:
        include:
          - {os: ubuntu-24.04-arm, packages: --workspace}
          # The suites of `ferrod-tests` read `/proc`, and send signals.
          - {os: macos-latest, packages: --workspace --exclude=ferrod-tests --exclude=ferrod-harness --exclude=ferrod-sim --exclude=ferrod-bench --exclude=xtask}
          # The tests of the other crates compare paths and error messages of Unix.
          - os: windows-latest
            packages: >-
              -p ferrod -p ferrod-bolt -p ferrod-env -p ferrod-lease -p ferrod-mvcc -p ferrod-node -p ferrod-raftlog
              -p ferrod-recovery -p ferrod-store -p ferrod-wal -p ferrod-watch
    runs-on: ${{ matrix.os }}
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v6
      # See docs/installation.md. Later versions than 3.x do not work.
      - if: runner.os == 'macOS'
        env: {GH_TOKEN: "${{ github.token }}"}
        run: |
          gh release download v21.12 --repo protocolbuffers/protobuf --pattern protoc-21.12-osx-aarch_64.zip
          unzip -q protoc-21.12-osx-aarch_64.zip -d "$RUNNER_TEMP/protobuf"
          echo "PROTOC=$RUNNER_TEMP/protobuf/bin/protoc" >> "$GITHUB_ENV"
      - run: cargo build --package=ferrod --package=ferroctl
      - run: cargo test ${{ matrix.packages }}
