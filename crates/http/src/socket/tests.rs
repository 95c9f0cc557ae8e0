use super::*;
use hyper::rt::Write as _;
use std::future::poll_fn;
use tokio::net::TcpListener;

async fn pair() -> (TcpStream, TcpStream) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let (client, server) = tokio::join!(TcpStream::connect(address), listener.accept());
    (client.unwrap(), server.unwrap().0)
}

fn run<T>(test: impl Future<Output = T>) -> T {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    runtime.enable_all().build().unwrap().block_on(test)
}

async fn write(socket: &mut Socket, mut bytes: &[u8]) {
    while !bytes.is_empty() {
        let (head, tail) = bytes.split_at(bytes.len() / 3);
        let slices = [IoSlice::new(head), IoSlice::new(tail)];
        let write = poll_fn(|cx| Pin::new(&mut *socket).poll_write_vectored(cx, &slices));
        let written = write.await.unwrap();
        bytes = &bytes[written..];
    }
}

/// A slow reader gets all bytes in order, for writes of any length.
#[test]
fn all_bytes_arrive_in_order() {
    run(async {
        let (mut client, server) = pair().await;
        let (mut socket, buffer) = Socket::split(server);
        let sent: Vec<u8> = (0..3_000_000u32).map(|n| (n % 251) as u8).collect();
        let mut rest = &sent[..];
        let connection = std::pin::pin!(async {
            for len in (1..).map(|n| n * n * n % 200_003) {
                let (now, later) = rest.split_at(len.min(rest.len()));
                write(&mut socket, now).await;
                rest = later;
                if rest.is_empty() {
                    break;
                }
                tokio::task::yield_now().await;
            }
            poll_fn(|cx| Pin::new(&mut socket).poll_shutdown(cx))
                .await
                .unwrap();
        });
        let connected = FlushingConnection { connection, buffer };
        let read = async {
            let (mut got, mut some) = (Vec::new(), vec![0; 7_001]);
            loop {
                match client.read(&mut some).await.unwrap() {
                    0 => break got,
                    len => got.extend_from_slice(&some[..len]),
                }
            }
        };
        let (_, got) = tokio::join!(connected, read);
        assert!(got == sent);
    });
}

/// Small writes are sent together after a poll.
#[test]
fn small_writes_are_sent_together() {
    run(async {
        let (mut client, server) = pair().await;
        let (mut socket, buffer) = Socket::split(server);
        let held = buffer.clone();
        let connection = std::pin::pin!(async {
            assert!(!socket.is_write_vectored());
            for _ in 0..10 {
                write(&mut socket, b"answer").await;
                poll_fn(|cx| Pin::new(&mut socket).poll_flush(cx))
                    .await
                    .unwrap();
            }
            assert_eq!(held.shared.lock().len(), 60);
            assert!(socket.is_write_vectored());
            std::future::pending::<()>().await;
        });
        let connected = FlushingConnection { connection, buffer };
        let mut got = [0; 60];
        tokio::select! {
            _ = connected => panic!("the connection does not end"),
            read = client.read_exact(&mut got) => assert_eq!(read.unwrap(), 60),
        }
        assert_eq!(got[..12], *b"answeranswer");
    });
}

/// After a poll, the kernel sends the data that it was told to hold.
#[test]
fn large_writes_are_sent_immediately() {
    run(async {
        let (mut client, server) = pair().await;
        let (mut socket, buffer) = Socket::split(server);
        let held = buffer.clone();
        let sent = vec![7; 3 * DIRECT_BYTES_MIN + 1];
        let connection = std::pin::pin!(async {
            for slice in sent.chunks(DIRECT_BYTES_MIN + 1) {
                let slices = [IoSlice::new(slice)];
                let write = poll_fn(|cx| Pin::new(&mut socket).poll_write_vectored(cx, &slices));
                assert_eq!(write.await.unwrap(), slice.len());
            }
            assert!(held.shared.lock().more_promised);
            std::future::pending::<()>().await;
        });
        let connected = FlushingConnection { connection, buffer };
        let mut got = vec![0; sent.len()];
        tokio::select! {
            _ = connected => panic!("the connection does not end"),
            read = client.read_exact(&mut got) => assert_eq!(read.unwrap(), sent.len()),
        }
        assert!(got == sent && !held.shared.lock().more_promised);
    });
}

/// If the client has closed the socket, the connection ends, even if hyper has not noticed.
#[test]
fn a_closed_socket_ends_the_connection() {
    run(async {
        let (client, server) = pair().await;
        let (mut socket, buffer) = Socket::split(server);
        drop(client);
        let connection = std::pin::pin!(async {
            loop {
                let bytes = [IoSlice::new(b"answer")];
                let _gone =
                    poll_fn(|cx| Pin::new(&mut socket).poll_write_vectored(cx, &bytes)).await;
                tokio::task::yield_now().await;
            }
        });
        let end = FlushingConnection { connection, buffer }.await;
        assert_eq!(end, ConnectionEnd::Closed);
    });
}

/// The writer of a long stream lets other tasks run after every 64 KiB.
#[test]
fn others_run_between_the_writes_of_a_long_stream() {
    const SENT_BYTES: usize = 1 << 20;
    run(async {
        let (mut client, server) = pair().await;
        let flag = Arc::new(AtomicBool::new(true));
        let (socket, _buffer) = Socket::split(server);
        let mut socket = socket.let_others_run_if(flag);
        let (mut sent_bytes, mut turn_bytes_max) = (0, 0);
        // Each poll of the task is one turn.
        let sending = tokio::spawn(poll_fn(move |cx| {
            let before = sent_bytes;
            while sent_bytes < SENT_BYTES {
                let slices = [IoSlice::new(&[7; DIRECT_BYTES_MIN])];
                match Pin::new(&mut socket).poll_write_vectored(cx, &slices) {
                    Poll::Ready(written) => sent_bytes += written.unwrap(),
                    Poll::Pending => break,
                }
            }
            turn_bytes_max = turn_bytes_max.max(sent_bytes - before);
            match sent_bytes < SENT_BYTES {
                true => Poll::Pending,
                false => Poll::Ready(turn_bytes_max),
            }
        }));
        let mut received = vec![0; SENT_BYTES];
        client.read_exact(&mut received).await.unwrap();
        assert_eq!(sending.await.unwrap(), TURN_BYTES);
    });
}

/// The last packet of a turn waits for the next turn, which comes even if nothing else wakes the
/// task.
#[test]
fn a_long_stream_sends_its_last_packet_after_a_turn_without_writes() {
    run(async {
        let (_client, server) = pair().await;
        let (socket, buffer) = Socket::split(server);
        let mut socket = socket.let_others_run_if(Arc::new(AtomicBool::new(true)));
        let sending = tokio::spawn(async move {
            write(&mut socket, &vec![7; TURN_BYTES]).await;
            let mut is_waiting = Vec::new();
            let send = poll_fn(|cx| {
                let sent = buffer.poll_send(cx);
                is_waiting.push(buffer.shared.lock().more_promised);
                sent
            });
            send.await.unwrap();
            is_waiting
        });
        assert_eq!(sending.await.unwrap(), [true, false]);
    });
}
