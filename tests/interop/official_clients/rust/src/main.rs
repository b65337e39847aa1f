//! The Rust client's program for official_clients_test.ts.
use async_nats::jetstream::{self, consumer, kv, object_store, stream};
use futures_util::StreamExt;
use tokio::io::AsyncReadExt;

async fn work(js: &jetstream::Context) -> Result<String, async_nats::Error> {
    let worker: consumer::PullConsumer = js.get_stream("ORDERS").await?.get_consumer("worker").await?;
    let message = worker.batch().max_messages(1).messages().await?.next().await.ok_or("no message")??;
    message.double_ack().await?;
    Ok(String::from_utf8(message.payload.to_vec())?)
}

#[tokio::main]
async fn main() -> Result<(), async_nats::Error> {
    let js = jetstream::new(async_nats::connect(std::env::args().nth(1).ok_or("no URL")?).await?);

    let orders = stream::Config { name: "ORDERS".into(), subjects: vec!["orders.*".into()], ..Default::default() };
    let worker = consumer::pull::Config { durable_name: Some("worker".into()), ..Default::default() };
    js.get_or_create_stream(orders).await?.create_consumer(worker).await?;
    for text in ["first", "second"] {
        js.publish("orders.new", text.into()).await?.await?;
    }
    let settings = js.create_key_value(kv::Config { bucket: "settings".into(), ..Default::default() }).await?;
    settings.put("color", "blue".into()).await?;
    let files = js.create_object_store(object_store::Config { bucket: "files".into(), ..Default::default() }).await?;
    files.put("report", &mut "text".as_bytes()).await?;
    println!("{}", work(&js).await?);

    std::io::stdin().read_line(&mut String::new())?;
    println!("{}", work(&js).await?);
    let color = js.get_key_value("settings").await?.get("color").await?.ok_or("no value")?;
    println!("{}", String::from_utf8(color.to_vec())?);
    let mut report = String::new();
    js.get_object_store("files").await?.get("report").await?.read_to_string(&mut report).await?;
    println!("{report}");
    Ok(())
}
