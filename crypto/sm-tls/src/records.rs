//! Encrypts and decrypts TLS 1.3 records with SM4 in GCM or CCM mode.

use aeads::{NONCE_BYTES, TAG_BYTES};
use ccm::consts::{U12, U16};
use ccm::{AeadInOut, Ccm, KeyInit};
use rustls::crypto::cipher::{
    AeadKey, InboundOpaqueMessage, InboundPlainMessage, Iv, MessageDecrypter, MessageEncrypter, Nonce,
    OutboundOpaqueMessage, OutboundPlainMessage, PrefixedPayload, Tls13AeadAlgorithm, UnsupportedOperationError,
    make_tls13_aad,
};
use rustls::{ConnectionTrafficSecrets, ContentType, Error, ProtocolVersion};

const KEY_BYTES: usize = 16;

pub enum Mode {
    Gcm,
    Ccm,
}

impl Tls13AeadAlgorithm for Mode {
    fn encrypter(&self, key: AeadKey, iv: Iv) -> Box<dyn MessageEncrypter> {
        Box::new(Direction { cipher: Cipher::new(self, key.as_ref()), iv })
    }

    fn decrypter(&self, key: AeadKey, iv: Iv) -> Box<dyn MessageDecrypter> {
        Box::new(Direction { cipher: Cipher::new(self, key.as_ref()), iv })
    }

    fn key_len(&self) -> usize {
        KEY_BYTES
    }

    fn extract_keys(&self, _: AeadKey, _: Iv) -> Result<ConnectionTrafficSecrets, UnsupportedOperationError> {
        Err(UnsupportedOperationError)
    }
}

/// The traffic key for one direction of a connection.
struct Direction {
    cipher: Cipher,
    iv: Iv,
}

impl MessageEncrypter for Direction {
    fn encrypt(&mut self, plain: OutboundPlainMessage<'_>, seq: u64) -> Result<OutboundOpaqueMessage, Error> {
        let length = self.encrypted_payload_len(plain.payload.len());
        let mut record = PrefixedPayload::with_capacity(length);
        record.extend_from_chunks(&plain.payload);
        record.extend_from_slice(&[plain.typ.into()]);
        let tag = self.cipher.seal(&Nonce::new(&self.iv, seq).0, &make_tls13_aad(length), record.as_mut());
        record.extend_from_slice(&tag.ok_or(Error::EncryptError)?);
        // All encrypted records of TLS 1.3 have this type and version in their header.
        Ok(OutboundOpaqueMessage::new(ContentType::ApplicationData, ProtocolVersion::TLSv1_2, record))
    }

    fn encrypted_payload_len(&self, plain_bytes: usize) -> usize {
        // One byte holds the real content type.
        plain_bytes + 1 + TAG_BYTES
    }
}

impl MessageDecrypter for Direction {
    fn decrypt<'a>(
        &mut self,
        mut record: InboundOpaqueMessage<'a>,
        seq: u64,
    ) -> Result<InboundPlainMessage<'a>, Error> {
        let aad = make_tls13_aad(record.payload.len());
        let plain = self.cipher.open(&Nonce::new(&self.iv, seq).0, &aad, &mut record.payload);
        let length = plain.ok_or(Error::DecryptError)?.len();
        record.payload.truncate(length);
        record.into_tls13_unpadded_message()
    }
}

pub enum Cipher {
    Gcm(aeads::Key),
    Ccm(Ccm<sm4::Sm4, U16, U12>),
}

impl Cipher {
    pub fn new(mode: &Mode, key: &[u8]) -> Cipher {
        let key: &[u8; KEY_BYTES] = key.try_into().expect("rustls derives keys of `key_len` bytes");
        match mode {
            Mode::Gcm => Cipher::Gcm(aeads::Key::sm4(key)),
            Mode::Ccm => Cipher::Ccm(Ccm::new(key.into())),
        }
    }

    /// Encrypts in place and returns the tag, or `None` if the data is too long for the mode.
    pub fn seal(&self, nonce: &[u8; NONCE_BYTES], aad: &[u8], data: &mut [u8]) -> Option<[u8; TAG_BYTES]> {
        match self {
            Cipher::Gcm(key) => Some(key.seal(nonce, aad, data)),
            Cipher::Ccm(key) => key.encrypt_inout_detached(nonce.into(), aad, data.into()).ok().map(Into::into),
        }
    }

    /// Decrypts ciphertext followed by its tag in place. Returns `None` if it is not authentic.
    pub fn open<'a>(&self, nonce: &[u8; NONCE_BYTES], aad: &[u8], sealed: &'a mut [u8]) -> Option<&'a mut [u8]> {
        match self {
            Cipher::Gcm(key) => key.open(nonce, aad, sealed),
            Cipher::Ccm(key) => {
                let (data, tag) = sealed.split_last_chunk_mut::<TAG_BYTES>()?;
                key.decrypt_inout_detached(nonce.into(), aad, (&mut *data).into(), (&*tag).into()).ok()?;
                Some(data)
            }
        }
    }
}
