//! Which answers of a running cluster fit the flags.

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use super::*;

fn initial(members: &[(u64, &str)], local: u64) -> InitialCluster {
    let members = members.iter().map(|(id, urls)| InitialMember {
        id: MemberId(*id),
        name: format!("m{id}"),
        peer_urls: MemberUrl::parse_list(urls).unwrap(),
    });
    InitialCluster {
        id: ClusterId(1),
        local: MemberId(local),
        members: members.collect(),
    }
}

fn running(members: &[(u64, &str)]) -> RunningCluster {
    let members = members.iter().map(|(id, urls)| Member {
        id: *id,
        peer_urls: urls.split(',').map(str::to_owned).collect(),
        ..Member::default()
    });
    RunningCluster {
        url: String::new(),
        cluster: ClusterId(9),
        members: members.collect(),
    }
}

#[tokio::test]
async fn a_joining_member_takes_the_id_that_the_cluster_gave_it() {
    let flags = initial(&[(1, "http://a:1"), (2, "http://b:1,http://b:2")], 2);
    let cluster = running(&[(77, "http://b:2,http://b:1"), (88, "http://a:1")]);
    assert_eq!(match_members(&flags, &cluster).await, Ok(MemberId(77)));
}

/// covers: M-09
#[tokio::test]
async fn flags_and_cluster_must_agree() {
    let flags = initial(&[(1, "http://127.0.0.1:1"), (2, "http://127.0.0.1:2")], 2);
    let cluster = running(&[(77, "http://127.0.0.1:1")]);
    let refused = match_members(&flags, &cluster).await.unwrap_err();
    assert_eq!(refused.why, "member count is unequal");
    let cluster = running(&[(0xab, "http://127.0.0.1:1"), (0xcd, "http://127.0.0.1:3")]);
    let refused = match_members(&flags, &cluster).await.unwrap_err();
    assert_eq!(
        refused.why,
        "PeerURLs: no match found for existing member (cd, [http://127.0.0.1:3]), last resolver error (<nil>)"
    );
    assert!(!refused.lacks_name);
}

/// A name that cannot be resolved yet may resolve a moment later.
#[tokio::test]
async fn a_name_that_does_not_resolve_yet_is_no_mismatch() {
    let flags = initial(
        &[
            (1, "http://no-such-host.invalid:1"),
            (2, "http://127.0.0.1:2"),
        ],
        2,
    );
    let cluster = running(&[(77, "http://127.0.0.1:1"), (88, "http://127.0.0.1:2")]);
    let refused = match_members(&flags, &cluster).await.unwrap_err();
    assert!(refused.lacks_name, "{refused:?}");
}

/// Answers one request for the list of members.
async fn answer_members(listener: &TcpListener, members: &str) -> TcpStream {
    let (mut stream, _) = listener.accept().await.unwrap();
    assert!(stream.read(&mut [0; 1024]).await.unwrap() > 0);
    let head = format!(
        "HTTP/1.1 200 OK\r\nX-Etcd-Cluster-Id: 9\r\nContent-Length: {}\r\n\r\n",
        members.len()
    );
    stream.write_all(head.as_bytes()).await.unwrap();
    stream.write_all(members.as_bytes()).await.unwrap();
    stream
}

async fn listen() -> (TcpListener, MemberUrl) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    (listener, MemberUrl::parse(&url).unwrap())
}

/// The member waits for another one that starts a little later.
#[tokio::test]
async fn who_does_not_answer_is_asked_again() {
    let (listener, url) = listen().await;
    let answering = async {
        // The first connection is closed immediately.
        drop(listener.accept().await.unwrap());
        answer_members(&listener, r#"[{"id":7,"peerURLs":["http://a:1"]}]"#).await
    };
    let (urls, dialer) = ([url], PeerDialer::default());
    let (running, _stream) = tokio::join!(answer_in_time(&dialer, &urls, 1), answering);
    assert_eq!(running.map(|running| running.cluster), Some(ClusterId(9)));
}

#[tokio::test]
async fn a_member_that_does_not_know_of_the_new_one_yet_is_passed_over() {
    let ((lagging, first), (current, second)) = (listen().await, listen().await);
    let (urls, dialer) = ([first, second], PeerDialer::default());
    let (running, ..) = tokio::join!(
        answer_in_time(&dialer, &urls, 3),
        answer_members(&lagging, r#"[{"id":7},{"id":8}]"#),
        answer_members(&current, r#"[{"id":7},{"id":8},{"id":9}]"#),
    );
    assert_eq!(running.unwrap().members.len(), 3);
}

#[test]
fn only_versions_are_versions() {
    assert_eq!(major_minor("3.7.0"), Some((3, 7)));
    assert_eq!(major_minor("not_decided"), None);
    assert_eq!(major_minor("3"), None);
}
