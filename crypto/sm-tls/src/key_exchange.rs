//! Ephemeral Diffie-Hellman on the SM2 curve. Invariant: the peer's point is used only if it is on the curve.

use crate::CURVE_SM2;
use rustls::crypto::{ActiveKeyExchange, SharedSecret, SupportedKxGroup};
use rustls::{Error, NamedGroup, PeerMisbehaved};
use sm2::elliptic_curve::Generate;
use sm2::elliptic_curve::point::AffineCoordinates;
use sm2::{PublicKey, SecretKey};
use zeroize::Zeroizing;

/// The first byte of the only point format that TLS 1.3 allows.
const UNCOMPRESSED: u8 = 4;

#[derive(Debug)]
pub struct CurveSm2;

impl SupportedKxGroup for CurveSm2 {
    fn start(&self) -> Result<Box<dyn ActiveKeyExchange>, Error> {
        let secret = SecretKey::try_generate().map_err(|_| Error::FailedToGetRandomBytes)?;
        Ok(Box::new(Exchange { public: secret.public_key().to_sec1_bytes(), secret }))
    }

    fn name(&self) -> NamedGroup {
        CURVE_SM2
    }
}

struct Exchange {
    secret: SecretKey,
    public: Box<[u8]>,
}

impl ActiveKeyExchange for Exchange {
    fn complete(self: Box<Self>, share: &[u8]) -> Result<SharedSecret, Error> {
        let peer = PublicKey::from_sec1_bytes(share).ok().filter(|_| share.first() == Some(&UNCOMPRESSED));
        let peer = peer.ok_or(PeerMisbehaved::InvalidKeyShare)?;
        // The curve's order is prime, so the product is never the point at infinity.
        let scalar = Zeroizing::new(self.secret.to_nonzero_scalar());
        let point = Zeroizing::new((peer.to_projective() * **scalar).to_affine());
        Ok(SharedSecret::from(&point.x()[..]))
    }

    fn pub_key(&self) -> &[u8] {
        &self.public
    }

    fn group(&self) -> NamedGroup {
        CURVE_SM2
    }
}
