# Publishes the packages and the image of a tag. The repository's variable IMAGE_REGISTRY must name the host of
# GitHub's container registry. The image is then IMAGE_REGISTRY/OWNER/REPOSITORY:1.2.3.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: write
  packages: write

jobs:
  release:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    env:
      GH_TOKEN: ${{ github.token }}
      REGISTRY: ${{ vars.IMAGE_REGISTRY }}
      TAG: ${{ github.ref_name }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          cache: false
      - name: Check the tag and the registry
        run: |
          [ "$TAG" = "$(cat cmd/srsx/VERSION)" ] || { echo "the tag $TAG differs from cmd/srsx/VERSION"; exit 1; }
          [ -n "$REGISTRY" ] || { echo "set the repository's variable IMAGE_REGISTRY"; exit 1; }
      - name: Build the packages
        run: make release VERSION="$TAG"
      - name: Publish the image
        run: |
          image="$REGISTRY/${GITHUB_REPOSITORY,,}"
          docker login "$REGISTRY" --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          docker buildx create --use
          docker buildx build --file docs/deploy/Dockerfile --platform linux/amd64,linux/arm64 \
            --label "org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" \
            --tag "$image:${TAG#v}" --push .
      - name: Publish the packages
        run: gh release create "$TAG" dist/* --verify-tag --notes "See docs/changelog.md."
