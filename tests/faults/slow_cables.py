"""Connects pairs of TAP devices with a delay, as netem does in kernels that have it. Frames keep their order.

usage: slow_cables.py <delay in ms> <jitter in ms> <device> <device> [<device> <device> ...]
"""
import collections, fcntl, os, random, select, struct, sys, time

TUNSETIFF, TAP_WITHOUT_HEADER = 0x400454CA, 0x1002


def create(name):
    device = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", name.encode(), TAP_WITHOUT_HEADER))
    return device


delay, jitter = (float(text) / 1000 for text in sys.argv[1:3])
devices = [create(name) for name in sys.argv[3:]]
frames = {device: collections.deque() for device in devices}
print("ready", file=sys.stderr, flush=True)
while True:
    due = min((queue[0][0] for queue in frames.values() if queue), default=time.monotonic() + 1)
    for device in select.select(devices, [], [], max(0, due - time.monotonic()))[0]:
        at = time.monotonic() + delay + random.uniform(-jitter, jitter)
        frames[devices[devices.index(device) ^ 1]].append((at, os.read(device, 65536)))
    for device, queue in frames.items():
        while queue and queue[0][0] <= time.monotonic():
            try:
                os.write(device, queue.popleft()[1])
            except OSError:
                pass  # The cable is pulled.
