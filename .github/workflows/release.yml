# Publishes the files of "make dist" as a release of this repository when a version is tagged,
# and its images in the repository's container registry.
name: release
on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: write
  packages: write

jobs:
  publish:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: compare the tag with the version
        run: |
          version=$(cat shared/cli/VERSION)
          if [ "$GITHUB_REF_NAME" != "v$version" ]; then
            echo "::error::The tag is $GITHUB_REF_NAME, but shared/cli/VERSION has $version."
            exit 1
          fi
      # The newest patch release has the security fixes of the standard library.
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          check-latest: true
          cache: false
      - run: make dist
      # Before the release, whose notes name the images.
      - name: push the images
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          images=ghcr.io/${GITHUB_REPOSITORY,,}
          echo "IMAGES=$images" >>"$GITHUB_ENV"
          docker login "${images%%/*}" --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          GOWORK=off go -C deploy/release run ./push "$images" "$PWD"/dist/*_images_*.tar
      - name: publish
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          # GitHub's form for a new release creates the release together with the tag.
          if gh release view "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" >/dev/null 2>&1; then
            gh release upload "$GITHUB_REF_NAME" dist/* --repo "$GITHUB_REPOSITORY" --clobber
            exit
          fi
          files=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME
          gh release create "$GITHUB_REF_NAME" dist/* --repo "$GITHUB_REPOSITORY" --verify-tag --title "${GITHUB_REF_NAME#v}" \
            --notes "See [what has changed]($files/CHANGELOG.md), [how to install]($files/docs/deploy.md) and [how to upgrade]($files/UPGRADING.md). The registry of the images is \`$IMAGES\`."
