"""A Paho client with a persistent session and a will that publishes numbers to itself, and logs what becomes of them.

usage: paho_device.py <host> <name> <interval in ms>
"""
import contextlib, itertools, os, queue, sys, threading, time
import paho.mqtt.client as paho

host, name, interval = sys.argv[1:]


def log(event, number):
    os.write(2, f"{event} {number}\n".encode())


version = [paho.CallbackAPIVersion.VERSION1] if hasattr(paho, "CallbackAPIVersion") else []
client = paho.Client(*version, name, clean_session=False)
subscribed = threading.Event()


def on_connect(_client, _user, _flags, code):
    log("refused" if code else "accepted", code)
    if not code and not subscribed.is_set():
        client.subscribe(name, 1)


client.on_connect = on_connect
client.on_socket_open = lambda *_: log("dialed", 0)
client.on_socket_close = lambda *_: log("closed", 0)
client.on_subscribe = lambda *_: subscribed.set()
client.on_message = lambda _c, _u, message: log("received", message.payload.decode())
acked = queue.SimpleQueue()
client.on_publish = lambda _c, _u, packet: acked.put(packet)
client.will_set(f"wills/{name}", "gone", 1)
client.connect(host)
client.loop_start()
subscribed.wait()
numbers = {}
for number in itertools.count(1):
    log("sent", number)
    numbers[client.publish(name, str(number), 1).mid] = number
    due = time.monotonic() + int(interval) / 1000
    with contextlib.suppress(queue.Empty):
        while True:
            log("acked", numbers.pop(acked.get(timeout=max(0, due - time.monotonic()))))
