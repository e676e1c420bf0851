on: [push, pull_request]
permissions: {contents: read}
jobs:
  splitbrain:
    runs-on: ubuntu-24.04
    strategy:
      fail-fast: false
      # To divide the tests among several jobs, number them: [1, 2, 3, 4].
      matrix: {shard: [1]}
    defaults:
      run:
        shell: bash
        working-directory: '.'
    steps:
      - uses: actions/checkout@v7
      - name: Install your system
        run: |
          # EDIT THIS STEP if your tests start your own programs: build or install them here. For example:
          # sudo apt-get update && sudo apt-get install -y etcd-server
          # make
      - name: Download splitbrain
        id: download
        env:
          # The URL of a git repository of splitbrain, or of a release archive (.tar.gz).
          SPLITBRAIN_SOURCE: ''
          # The commit, tag or branch to build from a git repository.
          SPLITBRAIN_REV: ''
        run: |
          mkdir -p "$RUNNER_TEMP/splitbrain"
          cd "$RUNNER_TEMP/splitbrain"
          case "${SPLITBRAIN_SOURCE%%\?*}" in
            *.tar.gz | *.tgz) curl -fsSL --globoff "$SPLITBRAIN_SOURCE" | tar -xz --strip-components=1 ;;
            *)
              git clone --quiet "$SPLITBRAIN_SOURCE" source
              if ! git -C source checkout --quiet "${SPLITBRAIN_REV:-HEAD}" --; then
                git -C source fetch --quiet origin "$SPLITBRAIN_REV"
                git -C source checkout --quiet FETCH_HEAD
              fi
              # A branch or a tag can move, so the cache is keyed by the commit.
              echo "key=splitbrain-${ImageOS:-$RUNNER_OS}-$RUNNER_ARCH-$(git -C source rev-parse HEAD)" >> "$GITHUB_OUTPUT"
              ;;
          esac
          echo "$PWD/bin" >> "$GITHUB_PATH"
      - uses: actions/cache/restore@v6
        id: cache
        if: steps.download.outputs.key
        with: {path: '${{ runner.temp }}/splitbrain/bin', key: '${{ steps.download.outputs.key }}'}
      - name: Build splitbrain
        id: build
        if: steps.download.outputs.key && steps.cache.outputs.cache-hit != 'true'
        run: cd "$RUNNER_TEMP/splitbrain" && cargo install --locked --root "$PWD" --path source
      # The cache is saved before the tests, so that a failed test does not cost another build.
      - uses: actions/cache/save@v6
        if: steps.build.outcome == 'success'
        with: {path: '${{ runner.temp }}/splitbrain/bin', key: '${{ steps.download.outputs.key }}'}
      - name: Allow user namespaces, which container images need
        if: runner.environment == 'github-hosted'
        run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - name: Run the tests
        run: |
          master --version
          master test --format github --html "$RUNNER_TEMP/report" --shard ${{ matrix.shard }}/${{ strategy.job-total }}
      - uses: actions/upload-artifact@v7
        if: failure()
        with: {name: 'report-${{ matrix.shard }}', path: '${{ runner.temp }}/report', if-no-files-found: ignore}
