# Builds the tarballs for a tag such as v1.2.3, and attaches them to its release, with their checksums and a
# recording of the lessons. Then publishes the image of the replica's tools.
name: release
on:
  push: {tags: ["v*"]}

jobs:
  build:
    strategy:
      matrix:
        include:
          - {machine: x86_64, runner: ubuntu-24.04}
          - {machine: aarch64, runner: ubuntu-24.04-arm}
    uses: ./.github/workflows/run.yml
    with:
      command: scripts/package
      runner: ${{ matrix.runner }}
      tarball: ${{ matrix.machine }}
  publish:
    needs: build
    runs-on: ubuntu-latest
    permissions: {contents: write}
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
      TAG: ${{ github.ref_name }}
    steps:
      - uses: actions/download-artifact@v8
        with: {merge-multiple: true}
      # This also fails if the tag is not the version of the programs.
      - run: sha256sum "troupe-${TAG#v}"-linux-{x86_64,aarch64}.tar.gz >SHA256SUMS
      - run: |
          mkdir programs && tar -xf "troupe-${TAG#v}-linux-x86_64.tar.gz" -C programs --strip-components=1
          programs/bin/troupe-sim play --export troupe-lessons.html
      - run: gh release view "$TAG" || gh release create "$TAG" --verify-tag --notes "See CHANGELOG.md."
      - run: gh release upload "$TAG" --clobber troupe-*.tar.gz SHA256SUMS troupe-lessons.html
  images:
    needs: publish
    strategy:
      matrix: {runner: [ubuntu-24.04, ubuntu-24.04-arm]}
    runs-on: ${{ matrix.runner }}
    permissions: {contents: read, packages: write}
    steps:
      - uses: actions/checkout@v7
      - uses: docker/login-action@v4
        with: {registry: ghcr.io, username: "${{ github.actor }}", password: "${{ github.token }}"}
      - run: .ci/container docker
      - run: |
          image=ghcr.io/${GITHUB_REPOSITORY,,}-tools:${GITHUB_REF_NAME#v}-$(uname -m)
          docker tag troupe-tools "$image"
          docker push "$image"
  manifest:
    needs: images
    runs-on: ubuntu-latest
    permissions: {packages: write}
    steps:
      - uses: docker/login-action@v4
        with: {registry: ghcr.io, username: "${{ github.actor }}", password: "${{ github.token }}"}
      - run: |
          name=ghcr.io/${GITHUB_REPOSITORY,,}-tools version=${GITHUB_REF_NAME#v}
          docker buildx imagetools create --tag "$name:$version" --tag "$name:latest" "$name:$version"-{x86_64,aarch64}
