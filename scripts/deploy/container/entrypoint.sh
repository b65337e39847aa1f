#!/bin/sh
# Runs the server with the container's arguments, or a program that they name.
set -e

# Only files count as programs: `read` is a command of the server as well as of the shell.
is_program() (
  case $1 in */*) exit 0 ;; esac
  IFS=:
  for folder in $PATH; do
    [ -f "$folder/$1" ] && [ -x "$folder/$1" ] && exit 0
  done
  exit 1
)
case ${1:--} in
  -*) set -- nats-streaming-server "$@" ;;
  *) is_program "$1" || set -- nats-streaming-server "$@" ;;
esac

# The server runs as user 10001. Volumes from the official image, volumes that Docker creates and most mounted keys
# belong to root, so the user keeps one capability to access them. A container that starts as another user, or without
# capabilities, is left unchanged.
user="setpriv --reuid=10001 --regid=10001 --clear-groups --inh-caps=-all,+dac_override --ambient-caps=-all,+dac_override
  --bounding-set=-all,+dac_override"
if [ "$(id -u)" != 0 ] || ! $user true 2>/dev/null; then user=; fi
exec $user "$@"
