#!/bin/sh
# Downloads this platform's binary from a release, verifies its checksum and installs it. The default folder is
# /usr/local/bin if it is writable, and ~/.local/bin otherwise.
# Usage: sh install.sh <address of the release> [folder]
set -eu

fail() {
  echo "install.sh: $1" >&2
  exit 1
}

address=${1:-${NATS_STREAMING_RELEASE:-}}
[ -n "$address" ] || fail "no release: give the address of the folder that has SHA256SUMS"
address=${address%/}
folder=${2:-/usr/local/bin}
if [ $# -lt 2 ] && [ ! -w "$folder" ]; then folder=$HOME/.local/bin; fi

case $folder in
  /*) ;;
  *) folder=$PWD/$folder ;;
esac

case $(uname -s) in
  Linux) system=linux ;;
  Darwin) system=macos ;;
  *) fail "no binary for $(uname -s): see docs/install.md for other ways" ;;
esac
case $(uname -m) in
  x86_64 | amd64) machine=x64 ;;
  aarch64 | arm64) machine=arm64 ;;
  *) fail "no binary for $(uname -m): see docs/install.md for other ways" ;;
esac
if [ "$system" = linux ] && ldd --version 2>&1 | grep -qi musl; then
  fail "the binary needs glibc, and this system has musl (Alpine): use a Debian image"
fi
name=nats-streaming-server-$system-$machine

fetch() {
  if command -v curl >/dev/null; then
    curl -fsSL "$address/$1" -o "$1"
  elif command -v wget >/dev/null; then
    wget -q "$address/$1" -O "$1"
  else
    fail "neither curl nor wget is there: install one of them"
  fi || fail "cannot fetch $address/$1"
}

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
fetch SHA256SUMS
grep " $name.tar.gz\$" SHA256SUMS >sum || fail "the release has no $name.tar.gz"
fetch "$name.tar.gz"
if command -v sha256sum >/dev/null; then
  sha256sum -c sum >/dev/null
else
  shasum -a 256 -c sum >/dev/null
fi || fail "$name.tar.gz is damaged: its sum is not the one in SHA256SUMS"
tar -xzf "$name.tar.gz"
mkdir -p "$folder"
# A running binary cannot be overwritten, so the new one is renamed into place.
cp "$name/nats-streaming-server" "$folder/.nats-streaming-server.new"
chmod 755 "$folder/.nats-streaming-server.new"
mv "$folder/.nats-streaming-server.new" "$folder/nats-streaming-server"
"$folder/nats-streaming-server" -v
echo "installed as $folder/nats-streaming-server"
case :$PATH: in
  *:"$folder":*) ;;
  *) echo "add $folder to PATH to call it by its name" ;;
esac
