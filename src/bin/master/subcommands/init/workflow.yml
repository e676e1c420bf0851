on: [push, pull_request]
permissions: {contents: read}
jobs:
  splitbrain:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v7
      - name: Install splitbrain
        env:
          # Required: the URL of a git repository of splitbrain, or of a release archive (.tar.gz).
          SPLITBRAIN_SOURCE: ''
          # The commit, tag or branch to build from a git repository.
          SPLITBRAIN_REV: ''
        shell: bash
        run: |
          mkdir -p "$RUNNER_TEMP/splitbrain"
          cd "$RUNNER_TEMP/splitbrain"
          case "${SPLITBRAIN_SOURCE%%\?*}" in
            '') echo '::error::Fill in the line SPLITBRAIN_SOURCE in .github/workflows/splitbrain.yml'; exit 1 ;;
            *.tar.gz | *.tgz) curl -fsSL --globoff "$SPLITBRAIN_SOURCE" | tar -xz --strip-components=1 ;;
            *)
              git clone --quiet "$SPLITBRAIN_SOURCE" source
              if ! git -C source checkout --quiet "${SPLITBRAIN_REV:-HEAD}" --; then
                git -C source fetch --quiet origin "$SPLITBRAIN_REV"
                git -C source checkout --quiet FETCH_HEAD
              fi
              cargo install --locked --root "$PWD" --path source
              ;;
          esac
          bin/master --version
          echo "$PWD/bin" >> "$GITHUB_PATH"
      - name: Allow user namespaces, which container images need
        if: runner.environment == 'github-hosted'
        run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - name: Run the tests
        working-directory: '.'
        run: master test --deny-warnings --format github --html "$RUNNER_TEMP/report"
      - uses: actions/upload-artifact@v7
        if: failure()
        with: {name: report, path: '${{ runner.temp }}/report', if-no-files-found: ignore}
