"""A Paho client with a persistent session and a will that publishes numbers to itself, and logs what becomes of them.

usage: paho_device.py <host> <name> <interval in ms>
"""
import itertools, os, sys, threading, time
import paho.mqtt.client as paho

host, name, interval = sys.argv[1:]


def log(event, number):
    os.write(2, f"{event} {number}\n".encode())


version = [paho.CallbackAPIVersion.VERSION1] if hasattr(paho, "CallbackAPIVersion") else []
client = paho.Client(*version, name, clean_session=False)
subscribed = threading.Event()
client.on_connect = lambda _c, _u, _f, code: log("refused", code) if code else subscribed.is_set() or client.subscribe(name, 1)
client.on_subscribe = lambda *_: subscribed.set()
client.on_message = lambda _c, _u, message: log("received", message.payload.decode())
acked = []
client.on_publish = lambda _c, _u, packet: acked.append(packet)
client.will_set(f"wills/{name}", "gone", 1)
client.connect(host)
client.loop_start()
subscribed.wait()
numbers = {}
for number in itertools.count(1):
    log("sent", number)
    numbers[client.publish(name, str(number), 1).mid] = number
    time.sleep(int(interval) / 1000)
    while acked:
        log("acked", numbers.pop(acked.pop()))
