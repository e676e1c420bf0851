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
            *) cargo install --locked --root "$PWD" --git "$SPLITBRAIN_SOURCE" ${SPLITBRAIN_REV:+--rev "$SPLITBRAIN_REV"} splitbrain ;;
          esac
          bin/master --version
          echo "$PWD/bin" >> "$GITHUB_PATH"
      - name: Run the tests
        working-directory: '.'
        run: master test --deny-warnings --no-earlier-rules --format github --html "$RUNNER_TEMP/report"
      - uses: actions/upload-artifact@v7
        if: failure()
        with: {name: report, path: '${{ runner.temp }}/report', if-no-files-found: ignore}
