//! Frames, in which all data on a connection is sent.
//!
//! | bytes | content |
//! |---|---|
//! | 0..4 | number of bytes that follow, big-endian |
//! | 4 | kind |
//! | 5 | version of the body |
//! | 6.. | body |
//!
//! This layout never changes. Frames of an unknown kind are skipped.

use std::io;
use std::time::Duration;

use bytes::{Buf, Bytes, BytesMut};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadHalf, WriteHalf};
use tokio::time::timeout;

use crate::wire::{self, MAX_FRAME};

/// The kinds of frames.
pub(crate) mod kind {
    /// The first frame of each side.
    pub(crate) const HANDSHAKE: u8 = 0;
    /// The reply to a handshake that is refused: the code of the refusal. After that of `Retired`
    /// may follow the start of the incarnation that replaces the refused one, in milliseconds.
    pub(crate) const REFUSAL: u8 = 1;
    /// A sign of life: the sender's clock, in milliseconds.
    pub(crate) const PING: u8 = 2;
    /// A datagram of the membership protocol.
    pub(crate) const MEMBERSHIP: u8 = 3;
    /// The sender leaves for good.
    pub(crate) const GOODBYE: u8 = 4;
    /// The sender's knowledge of the cluster, on the data connection: see `member/briefing.rs`.
    pub(crate) const BRIEFING: u8 = 5;
    /// Kinds from here on are messages between replicas.
    pub(crate) const FIRST_OF_SESSIONS: u8 = 16;
}

/// The version of the bodies of the mesh's own frames.
const VERSION: u8 = 1;
/// The approximate number of bytes that are written at a time.
pub(crate) const BATCH: usize = 64 << 10;
/// The maximum length in bytes of the first frame, which arrives before the peer is admitted.
pub(crate) const MAX_FIRST_FRAME: usize = 4 << 10;
/// The number of bytes to reserve for each read. A claimed length alone allocates no memory.
const READ: usize = 64 << 10;
/// The size of the length with which a frame begins.
const LEN_BYTES: usize = 4;
/// The length of a frame without a body: its kind and its version.
const MIN_LEN: usize = 2;

/// A received frame.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Frame {
    pub(crate) kind: u8,
    pub(crate) version: u8,
    pub(crate) body: Bytes,
}

impl Frame {
    pub(crate) const fn is_briefing(&self) -> bool {
        self.kind == kind::BRIEFING
    }
}

/// A length outside the limits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a frame of {0} bytes exceeds the size limit")]
pub(crate) struct Oversized(pub(crate) usize);

/// Appends a frame of the mesh.
pub(crate) fn append(out: &mut Vec<u8>, kind: u8, body: &[u8]) {
    wire::append(kind, VERSION, body, out);
}

pub(crate) fn append_briefing(out: &mut Vec<u8>, body: &[u8]) {
    append(out, kind::BRIEFING, body);
}

/// Takes the first frame from `buffer`, if it is complete.
pub(crate) fn split(buffer: &mut BytesMut, max: usize) -> Result<Option<Frame>, Oversized> {
    let Some(len) = buffer.first_chunk() else {
        return Ok(None);
    };
    let len = usize::try_from(u32::from_be_bytes(*len)).unwrap_or(usize::MAX);
    if !(MIN_LEN..=max).contains(&len) {
        return Err(Oversized(len));
    }
    if buffer.len() < LEN_BYTES + len {
        return Ok(None);
    }

    buffer.advance(LEN_BYTES);
    let mut frame = buffer.split_to(len).freeze();
    Ok(Some(Frame {
        kind: frame.get_u8(),
        version: frame.get_u8(),
        body: frame,
    }))
}

/// A reader of frames.
#[derive(Debug)]
pub(crate) struct FrameReader<R> {
    stream: R,
    buffer: BytesMut,
    max: usize,
    idle_timeout: Duration,
}

impl<R: AsyncRead + Unpin> FrameReader<R> {
    /// Creates a reader that accepts frames of at most [`MAX_FIRST_FRAME`], and fails when no byte
    /// arrives for `idle_timeout`.
    pub(crate) fn new(stream: R, idle_timeout: Duration) -> Self {
        Self {
            stream,
            buffer: BytesMut::new(),
            max: MAX_FIRST_FRAME,
            idle_timeout,
        }
    }

    /// Accepts frames of at most [`MAX_FRAME`] from now on: the peer belongs to the cluster.
    pub(crate) fn allow_large_frames(&mut self) {
        self.max = MAX_FRAME;
    }

    /// Waits for the next frame. Returns `None` if the peer has closed the connection between two
    /// frames.
    ///
    /// The call can be dropped without losing any data.
    pub(crate) async fn next(&mut self) -> io::Result<Option<Frame>> {
        loop {
            let frame = split(&mut self.buffer, self.max)
                .map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))?;
            if let Some(frame) = frame {
                return Ok(Some(frame));
            }

            self.buffer.reserve(READ.min(LEN_BYTES + self.max));
            let read = self.stream.read_buf(&mut self.buffer);
            if timeout(self.idle_timeout, read).await?? == 0 {
                return if self.buffer.is_empty() {
                    Ok(None)
                } else {
                    Err(io::ErrorKind::UnexpectedEof.into())
                };
            }
        }
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> FrameReader<S> {
    /// Returns the connection, for writing.
    pub(crate) const fn stream(&mut self) -> &mut S {
        &mut self.stream
    }

    /// Splits the connection into a reader and a writer.
    pub(crate) fn split(self) -> (FrameReader<ReadHalf<S>>, WriteHalf<S>) {
        let (reader, writer) = tokio::io::split(self.stream);
        let reader = FrameReader {
            stream: reader,
            buffer: self.buffer,
            max: self.max,
            idle_timeout: self.idle_timeout,
        };
        (reader, writer)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn frames() -> impl Strategy<Value = Vec<(u8, Vec<u8>)>> {
        let body = prop::collection::vec(any::<u8>(), 0..300);
        prop::collection::vec((any::<u8>(), body), 0..20)
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(2_000))]

        #[test]
        fn frames_are_read_as_they_were_written_however_the_bytes_arrive(
            frames in frames(),
            cuts in prop::collection::vec(1_usize..200, 1..50),
        ) {
            let mut sent = Vec::new();
            for (kind, body) in &frames {
                append(&mut sent, *kind, body);
            }

            let mut buffer = BytesMut::new();
            let mut read = Vec::new();
            let mut rest = sent.as_slice();
            for cut in cuts.iter().cycle() {
                // The limit fits any body from `frames`, with its kind and version.
                while let Some(frame) = split(&mut buffer, 302).unwrap() {
                    read.push((frame.kind, frame.body.to_vec()));
                }
                if rest.is_empty() {
                    break;
                }
                let (now, later) = rest.split_at((*cut).min(rest.len()));
                buffer.extend_from_slice(now);
                rest = later;
            }

            prop_assert_eq!(read, frames);
            prop_assert!(buffer.is_empty());
        }

        #[test]
        fn random_bytes_are_frames_or_refused(bytes in prop::collection::vec(any::<u8>(), 0..2_000)) {
            let mut buffer = BytesMut::from(bytes.as_slice());
            let mut taken = 0;
            while let Ok(Some(frame)) = split(&mut buffer, MAX_FIRST_FRAME) {
                // The length, the kind and the version take six bytes.
                taken += 6 + frame.body.len();
            }
            prop_assert!(taken + buffer.len() == bytes.len());
        }
    }

    fn reader(bytes: &[u8]) -> FrameReader<&[u8]> {
        FrameReader::new(bytes, Duration::from_secs(5))
    }

    fn trusting(bytes: &[u8]) -> FrameReader<&[u8]> {
        let mut reader = reader(bytes);
        reader.allow_large_frames();
        reader
    }

    #[tokio::test]
    async fn a_length_over_the_limit_is_refused_before_its_bytes_arrive() {
        let mut sent = u32::MAX.to_be_bytes().to_vec();
        sent.extend_from_slice(&[16, 1]);
        let mut reader = trusting(&sent);

        let error = reader.next().await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::InvalidData);
        assert!(reader.buffer.capacity() <= 2 * READ);
    }

    #[tokio::test]
    async fn a_claimed_length_allocates_no_memory() {
        let sent = u32::try_from(MAX_FRAME).unwrap().to_be_bytes();
        let mut reader = trusting(&sent);

        let error = reader.next().await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::UnexpectedEof);
        assert!(reader.buffer.capacity() <= 2 * READ);
    }

    #[tokio::test]
    async fn large_frames_are_accepted_only_after_the_handshake() {
        let mut sent = Vec::new();
        append(&mut sent, 16, &vec![7; MAX_FIRST_FRAME]);
        reader(&sent).next().await.unwrap_err();
        let mut reader = trusting(&sent);
        assert_eq!(
            reader.next().await.unwrap().unwrap().body.len(),
            MAX_FIRST_FRAME
        );
        assert_eq!(reader.next().await.unwrap(), None);
    }
}
