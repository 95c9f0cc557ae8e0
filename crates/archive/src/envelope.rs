//! What all files have around their content.
//!
//! ```text
//! file  = age(frame), or the frame alone if there are no keys
//! frame = one zstd frame with a checksum, of:
//!         "ferrod backup" | format, 1 byte | length of the name, 1 byte | name | content
//! ```
//!
//! The name is the path below the URL. So a file that was renamed, or copied from another cluster,
//! is noticed. In format 2, its folder stands for the writer. Full backups have not changed since
//! format 1, and still say so.

use std::io::{self, BufRead as _, BufReader, Read, Write};

use age::stream::StreamWriter;
use age::{DecryptError, Decryptor, Encryptor};

use crate::error::Error;
use crate::keys::BackupKeys;

const MAGIC: &[u8; 13] = b"ferrod backup";
const AGE_MAGIC: &[u8] = b"age-encryption.org/";
const ZSTD_MAGIC: &[u8] = &[0x28, 0xb5, 0x2f, 0xfd];
/// The fastest of the usual levels, because the leader has other work.
const LEVEL: i32 = 1;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Format {
    One = 1,
    Two = 2,
}

/// Writes the content of a file.
pub(crate) struct Sealer<W: Write>(zstd::Encoder<'static, Sink<W>>);

enum Sink<W> {
    Plain(W),
    Encrypted(StreamWriter<W>),
}

impl<W: Write> Sealer<W> {
    pub(crate) fn begin(
        name: &str,
        format: Format,
        keys: Option<&BackupKeys>,
        out: W,
    ) -> io::Result<Sealer<W>> {
        let sink = match keys {
            None => Sink::Plain(out),
            Some(keys) => {
                let recipients = std::iter::once(&keys.writing as &dyn age::Recipient);
                let encryptor = Encryptor::with_recipients(recipients).map_err(io::Error::other)?;
                Sink::Encrypted(encryptor.wrap_output(out)?)
            }
        };
        let mut frame = zstd::Encoder::new(sink, LEVEL)?;
        frame.include_checksum(true)?;
        let length = u8::try_from(name.len()).map_err(io::Error::other)?;
        frame.write_all(&[MAGIC, &[format as u8, length][..], name.as_bytes()].concat())?;
        Ok(Sealer(frame))
    }

    pub(crate) fn content(&mut self) -> &mut impl Write {
        &mut self.0
    }

    pub(crate) fn finish(self) -> io::Result<W> {
        match self.0.finish()? {
            Sink::Plain(out) => Ok(out),
            Sink::Encrypted(stream) => stream.finish(),
        }
    }
}

impl<W: Write> Write for Sink<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self {
            Sink::Plain(out) => out.write(bytes),
            Sink::Encrypted(stream) => stream.write(bytes),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Returns the content of a file. It is verified only once it has been read to its end.
pub(crate) fn open(
    name: &str,
    keys: Option<&BackupKeys>,
    file: impl Read + 'static,
) -> Result<(Format, Box<dyn Read>), Error> {
    let unreadable = |error| Error::of_reading(name, error);
    let wrong_key = |problem| Error::Key {
        name: name.to_owned(),
        problem,
    };
    let mut file = BufReader::new(file);
    let first = file.fill_buf().map_err(unreadable)?;
    let frame: Box<dyn Read> = match keys {
        None if first.starts_with(ZSTD_MAGIC) => Box::new(file),
        None if first.starts_with(AGE_MAGIC) => {
            return Err(wrong_key("is encrypted: give --backup-key-file"));
        }
        // It needs no key to make such a file.
        Some(_) if first.starts_with(ZSTD_MAGIC) => {
            return Err(wrong_key(
                "is not encrypted, so it cannot be authenticated: leave out --backup-key-file only if the cluster had none",
            ));
        }
        Some(keys) if first.starts_with(AGE_MAGIC) => {
            let identities = keys.reading.iter().map(|key| key as &dyn age::Identity);
            let decryptor = Decryptor::new_buffered(file);
            match decryptor.and_then(|decryptor| decryptor.decrypt(identities)) {
                Ok(stream) => Box::new(stream),
                Err(DecryptError::Io(error)) => return Err(unreadable(error)),
                Err(DecryptError::NoMatchingKeys) => {
                    return Err(wrong_key(
                        "was encrypted with a key that is not in --backup-key-file",
                    ));
                }
                Err(_) => return Err(Error::file(name, "has a damaged header")),
            }
        }
        _ if first.len() < AGE_MAGIC.len() => return Err(Error::file(name, "is cut off")),
        _ => return Err(Error::file(name, "is damaged, or no file of a backup")),
    };
    let mut content = zstd::Decoder::new(frame).map_err(unreadable)?;
    Ok((check_header(name, &mut content)?, Box::new(content)))
}

fn check_header(name: &str, content: &mut impl Read) -> Result<Format, Error> {
    let unreadable = |error| Error::of_reading(name, error);
    let mut header = [0; MAGIC.len() + 2];
    content.read_exact(&mut header).map_err(unreadable)?;
    let [magic @ .., format, length] = header;
    if magic != *MAGIC {
        return Err(Error::file(name, "is damaged, or no file of a backup"));
    }
    let Some(known) = [Format::One, Format::Two]
        .into_iter()
        .find(|it| *it as u8 == format)
    else {
        let problem = format!("has format {format}: it is damaged, or needs a later release");
        return Err(Error::file(name, problem));
    };
    let mut written_as = vec![0; length.into()];
    content.read_exact(&mut written_as).map_err(unreadable)?;
    if written_as != name.as_bytes() {
        let problem = format!(
            "does not belong here: it was written as {}",
            written_as.escape_ascii()
        );
        return Err(Error::file(name, problem));
    }
    Ok(known)
}
