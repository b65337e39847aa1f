# A tag such as v1.6.0 publishes a release. A manual run builds and tests everything and publishes nothing.
name: Release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

env:
  DENO_VERSION: 2.9.6

jobs:
  ci:
    uses: ./.github/workflows/ci.yml

  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - name: Check that the tag matches the version
        if: github.event_name == 'push'
        run: |
          for file in deno.json package.json; do
            version=$(jq -r .version "$file")
            [ "v$version" = "$GITHUB_REF_NAME" ] || { echo "$file has version $version, not $GITHUB_REF_NAME"; exit 1; }
          done
      - uses: denoland/setup-deno@v2
        with:
          deno-version: ${{ env.DENO_VERSION }}
      - name: Compile all platforms
        run: SOURCE_DATE_EPOCH=$(git log -1 --format=%ct) deno task release
      - uses: actions/upload-artifact@v6
        with:
          name: release
          path: dist/release
          if-no-files-found: error

  smoke:
    needs: build
    strategy:
      fail-fast: false
      matrix:
        include:
          - { platform: linux-x64, runner: ubuntu-24.04 }
          - { platform: linux-arm64, runner: ubuntu-24.04-arm }
          - { platform: macos-x64, runner: macos-15-intel }
          - { platform: macos-arm64, runner: macos-15 }
          - { platform: windows-x64, runner: windows-2025, suffix: .exe }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    defaults:
      run:
        shell: bash
    env:
      ARCHIVE: nats-streaming-server-${{ matrix.platform }}
      SUFFIX: ${{ matrix.suffix }}
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: denoland/setup-deno@v2
        with:
          deno-version: ${{ env.DENO_VERSION }}
      - uses: actions/download-artifact@v7
        with:
          name: release
          path: dist/release
      - run: tar -xzf "dist/release/$ARCHIVE.tar.gz" -C dist
      - run: deno task smoke "dist/$ARCHIVE/nats-streaming-server$SUFFIX"

  # Each architecture builds natively, because the Dockerfile runs the compiler.
  image:
    strategy:
      matrix:
        include:
          - { architecture: amd64, runner: ubuntu-24.04 }
          - { architecture: arm64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    env:
      IMAGE: nats-streaming:${{ matrix.architecture }}
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - run: docker build -t "$IMAGE" -f scripts/deploy/container/Dockerfile .
      - name: Check that a container becomes healthy
        run: |
          docker run -d --name server "$IMAGE"
          timeout 120 bash -c 'until docker exec server healthcheck.sh; do sleep 1; done' || { docker logs server; exit 1; }
      - run: docker save -o image.tar "$IMAGE"
      - uses: actions/upload-artifact@v6
        with:
          name: image-${{ matrix.architecture }}
          path: image.tar
          retention-days: 3

  publish:
    if: github.event_name == 'push'
    needs: [ci, smoke, image]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/download-artifact@v7
      - name: Verify the checksums
        working-directory: release
        run: sha256sum -c SHA256SUMS
      - name: Push the container image
        run: |
          repository=ghcr.io/${GITHUB_REPOSITORY,,}
          version=${GITHUB_REF_NAME#v}
          docker login ghcr.io -u "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          for architecture in amd64 arm64; do
            docker load -i "image-$architecture/image.tar"
            docker tag "nats-streaming:$architecture" "$repository:$version-$architecture"
            docker push "$repository:$version-$architecture"
          done
          tags=(-t "$repository:$version")
          [[ $version == *-* ]] || tags+=(-t "$repository:latest")
          docker buildx imagetools create "${tags[@]}" "$repository:$version-amd64" "$repository:$version-arm64"
      - name: Publish the archives
        run: |
          options=(--repo "$GITHUB_REPOSITORY" --verify-tag --generate-notes)
          [[ $GITHUB_REF_NAME != *-* ]] || options+=(--prerelease)
          gh release create "$GITHUB_REF_NAME" "${options[@]}" release/*
