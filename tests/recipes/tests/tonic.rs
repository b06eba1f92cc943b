//! The recipe for tonic, with a service whose messages are plain text, so that it needs no protoc.

use std::net::SocketAddr;

use bytes::{Buf, BufMut};
use session_tower::SessionHandle;
use test_recipes::{User, World, listen, recipe};
use tonic::codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::transport::Channel;
use tonic::{Request, Response};

recipe!("other-frameworks/tonic-1.rs");
recipe!("other-frameworks/tonic-2.rs");

const PATH: &str = "/Test/Call";

#[tokio::test]
async fn a_client_signs_in_by_metadata() {
    let world = World::default();
    let (listener, server) = listen().await;
    let service = axum::routing::post(async |request: axum::extract::Request| {
        let mut grpc = tonic::server::Grpc::new(Text);
        grpc.unary(tower::service_fn(method), request).await
    });
    let routes = axum::Router::new().route(PATH, service);
    tokio::spawn(serve(listener.into(), routes.into(), world.layer()));

    let signed_in = call(server, "sign in", "cookie", "").await.unwrap();
    let cookie = signed_in.metadata().get("set-cookie").unwrap();
    let (cookie, _) = cookie.to_str().unwrap().split_once(';').unwrap();
    world.assert_address_was_logged();

    // The edit of a failed call is committed.
    let failed = call(server, "edit and fail", "cookie", cookie).await;
    assert_eq!(failed.unwrap_err().code(), Code::Internal);
    let read = call(server, "read", "cookie", cookie).await;
    assert_eq!(read.unwrap().get_ref(), "alice Some(1)");

    let foreign = call(server, "read", "sec-fetch-site", "cross-site").await;
    assert_eq!(foreign.unwrap_err().code(), Code::PermissionDenied);
    let anonymous = call(server, "read", "cookie", "").await;
    assert_eq!(anonymous.unwrap_err().code(), Code::Unauthenticated);

    world.begin_outage();
    let unsaved = call(server, "edit and fail", "cookie", "").await;
    assert_eq!(unsaved.unwrap_err().code(), Code::Unavailable);
    for message in ["read", "sign out"] {
        let failed = call(server, message, "cookie", cookie).await;
        assert_eq!(failed.unwrap_err().code(), Code::Unavailable, "{message}");
    }
}

async fn method(request: Request<String>) -> Result<Response<String>, Status> {
    let session = request.extensions().get::<SessionHandle>().unwrap();
    match request.get_ref().as_str() {
        "sign in" => session.sign_in_as(&User::new("alice")).await.unwrap(),
        "sign out" => session.sign_out().await.map_err(fail)?,
        "edit and fail" => {
            session.insert("n", &1).await.unwrap();
            return Err(Status::internal("on purpose"));
        }
        _ => {}
    }

    let subject = session.subject().await.map_err(fail)?;
    let subject = subject.ok_or(SessionError::NotSignedIn).map_err(fail)?;
    let n: Option<u32> = session.get("n").await.unwrap();
    Ok(Response::new(format!("{subject} {n:?}")))
}

async fn call(
    server: SocketAddr,
    message: &str,
    key: &'static str,
    value: &str,
) -> Result<Response<String>, Status> {
    let channel = Channel::from_shared(format!("http://{server}")).unwrap();
    let mut client = tonic::client::Grpc::new(channel.connect().await.unwrap());
    client.ready().await.unwrap();

    let mut request = Request::new(message.to_owned());
    request.metadata_mut().insert(key, value.parse().unwrap());
    client.unary(request, PATH.parse().unwrap(), Text).await
}

struct Text;

impl Codec for Text {
    type Encode = String;
    type Decode = String;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        Self
    }

    fn decoder(&mut self) -> Self {
        Self
    }
}

impl Encoder for Text {
    type Item = String;
    type Error = Status;

    fn encode(&mut self, text: String, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        buffer.put_slice(text.as_bytes());
        Ok(())
    }
}

impl Decoder for Text {
    type Item = String;
    type Error = Status;

    fn decode(&mut self, buffer: &mut DecodeBuf<'_>) -> Result<Option<String>, Status> {
        Ok(Some(std::io::read_to_string(buffer.reader())?))
    }
}
