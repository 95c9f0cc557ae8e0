//! The front page of `ferrod-client`.

use ferrod_client::{Client, Config, KeyRange, proto::WatchCreateRequest};

async fn example() -> Result<(), ferrod_client::Error> {
    let client = Client::connect(Config::new(["http://127.0.0.1:2379"])).await?;
    let written = client.put("colour/sky", "blue").await?;

    let (key, range_end) = KeyRange::prefix("colour/").into_parts();
    let start_revision = written.header.map_or(0, |header| header.revision);
    let request = WatchCreateRequest {
        key,
        range_end,
        start_revision,
        ..Default::default()
    };
    let mut watcher = client.watch(request);
    let response = watcher
        .next()
        .await
        .expect("a watcher ends only when it is canceled")?;
    assert_eq!(response.events.len(), 1);
    Ok(())
}
