//! The JSON form of etcd's API: paths, requests, responses and errors.
//!
//! [`method`] finds the gRPC method for a path, [`decode`] turns the JSON text of a request into
//! the encoded message, and [`encode`] does the reverse with a response. Both convert directly,
//! without building a tree of values. The caller carries out the request.
//!
//! ```
//! use ferrod_gateway::{decode, encode, method};
//! use ferrod_proto::etcdserverpb::{PutRequest, PutResponse, ResponseHeader};
//! use prost::Message;
//!
//! let put = method("/v3/kv/put").expect("the path exists");
//! let mut request = Vec::new();
//! decode(put.request, br#"{"key":"Zm9v","value":"YmFy"}"#, &mut request)?;
//! assert_eq!(PutRequest::decode(&request[..])?.key, "foo");
//!
//! let header = ResponseHeader { revision: 2, ..Default::default() };
//! let response = PutResponse { header: Some(header), ..Default::default() };
//! let mut text = Vec::new();
//! encode(put.response, &response.encode_to_vec(), &mut text)?;
//! assert_eq!(text, br#"{"header":{"revision":"2"}}"#);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod decode;
mod encode;
mod excerpt;
mod metadata;
mod object_scanner;
mod paths;
mod status;

pub use decode::{JsonError, decode};
pub use encode::{EncodeError, encode};
pub use metadata::{InvalidTimeout, Metadata};
pub use object_scanner::ObjectScanner;
pub use paths::{method, paths};
pub use status::{error_body, http_status};
