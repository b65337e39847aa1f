"""The Python client's program for official_clients_test.ts."""

import asyncio
import sys

import nats


async def work(js):
    worker = await js.pull_subscribe_bind("worker", "ORDERS")
    [message] = await worker.fetch(1, timeout=30)
    await message.ack_sync(timeout=30)
    await worker.unsubscribe()
    return message.data.decode()


async def main():
    connection = await nats.connect(sys.argv[1])
    js = connection.jetstream()

    await js.add_stream(name="ORDERS", subjects=["orders.*"])
    await js.add_consumer("ORDERS", durable_name="worker")
    for text in [b"first", b"second"]:
        await js.publish("orders.new", text)
    await (await js.create_key_value(bucket="settings")).put("color", b"blue")
    await (await js.create_object_store("files")).put("report", b"text")
    print(await work(js), flush=True)

    await asyncio.to_thread(sys.stdin.readline)
    print(await work(js))
    print((await (await js.key_value("settings")).get("color")).value.decode())
    print((await (await js.object_store("files")).get("report")).data.decode())
    await connection.close()


asyncio.run(main())
