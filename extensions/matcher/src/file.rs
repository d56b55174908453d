//! The model file: a magic string, a version, the model's lists and an XXH3 checksum, all little-endian.
//!
//! Every list starts with its length as a `u32`. A model that was read successfully cannot make `rank` panic.

use xxhash_rust::xxh3::xxh3_64;

use crate::features::Vocabulary;
use crate::train::CLASSES_MAX;
use crate::vector_head::{DIMENSIONS_MAX, VectorHead};
use crate::word_head::WordHead;
use crate::{Error, Model};

pub const MODEL_BYTES_MAX: usize = 48 << 20;

const MAGIC: &[u8] = b"EVERDESK-MODEL\n\0";
const VERSION: u32 = 1;
/// No number in a trained model comes near this, and sums of such numbers stay finite.
const NUMBER_MAX: f32 = 1000.0;

impl Model {
    pub fn to_bytes(&self) -> Vec<u8> {
        let mut out = [MAGIC, &VERSION.to_le_bytes(), &self.threshold.to_le_bytes()].concat();
        out.extend((self.classes.len() as u32).to_le_bytes());
        for name in &self.classes {
            write_list(&mut out, name.as_bytes(), |byte| [byte]);
        }
        write_list(&mut out, &self.exact, |(hash, _)| hash.to_le_bytes());
        write_list(&mut out, &self.exact, |(_, class)| class.to_le_bytes());

        let WordHead { vocabulary, starts, weights } = &self.words;
        out.extend(vocabulary.unknown_idf.to_le_bytes());
        out.extend(vocabulary.function_weight.to_le_bytes());
        write_list(&mut out, &vocabulary.hashes, u32::to_le_bytes);
        write_list(&mut out, &vocabulary.idf, f32::to_le_bytes);
        write_list(&mut out, starts, u32::to_le_bytes);
        write_list(&mut out, weights, |(class, _)| class.to_le_bytes());
        write_list(&mut out, weights, |(_, weight)| weight.to_le_bytes());

        if let Some(head) = &self.vectors {
            write_list(&mut out, head.encoder_hash.as_bytes(), |byte| [byte]);
            write_list(&mut out, &head.center, f32::to_le_bytes);
            write_list(&mut out, &head.scales, f32::to_le_bytes);
            write_list(&mut out, &head.weights, i8::to_le_bytes);
        }
        out.extend(xxh3_64(&out).to_le_bytes());
        out
    }

    /// Reads a model file from an untrusted source. Memory use is proportional to the size of `bytes`.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, Error> {
        if bytes.len() > MODEL_BYTES_MAX {
            return Err(Error::ModelTooLarge);
        }
        let mut reader = Reader(bytes.strip_prefix(MAGIC).ok_or(Error::NotAModel)?);
        let version = u32::from_le_bytes(reader.array()?);
        if version != VERSION {
            return Err(Error::Version(version));
        }
        let (body, checksum) = reader.0.split_last_chunk().ok_or(TRUNCATED)?;
        check(xxh3_64(&bytes[..bytes.len() - 8]) == u64::from_le_bytes(*checksum), "wrong checksum")?;
        reader.0 = body;

        let threshold = f32::from_le_bytes(reader.array()?);
        check((0.0..=1.0).contains(&threshold), "invalid threshold")?;
        let count = u32::from_le_bytes(reader.array()?) as usize;
        check(count <= CLASSES_MAX, "too many entries")?;
        let classes = (0..count).map(|_| reader.string()).collect::<Result<_, _>>()?;
        let exact = zip(reader.list(u64::from_le_bytes)?, reader.list(u16::from_le_bytes)?)?;
        check(exact.is_sorted() && exact.iter().all(|&(_, class)| usize::from(class) < count), "invalid phrasings")?;
        let words = read_words(&mut reader, count)?;
        let vectors = if reader.0.is_empty() { None } else { Some(read_vectors(&mut reader, count)?) };
        check(reader.0.is_empty(), "extra bytes at the end")?;
        Ok(Self { classes, threshold, exact, words, vectors })
    }
}

fn read_words(reader: &mut Reader<'_>, classes: usize) -> Result<WordHead, Error> {
    let unknown_idf = f32::from_le_bytes(reader.array()?);
    let function_weight = f32::from_le_bytes(reader.array()?);
    check((0.1..=1.0).contains(&function_weight), "invalid number")?;
    let hashes = reader.list(u32::from_le_bytes)?;
    let idf = reader.list(f32::from_le_bytes)?;
    check(hashes.is_sorted() && idf.len() == hashes.len(), "invalid vocabulary")?;
    check(idf.iter().chain([&unknown_idf]).all(|idf| (1.0..=NUMBER_MAX).contains(idf)), "invalid number")?;
    let starts = reader.list(u32::from_le_bytes)?;
    let weights = zip(reader.list(u16::from_le_bytes)?, reader.list(i16::from_le_bytes)?)?;
    let is_complete = starts.len() == hashes.len() + 1 && starts.last() == Some(&(weights.len() as u32));
    check(is_complete && starts.is_sorted(), "invalid word index")?;
    check(weights.iter().all(|&(class, _)| usize::from(class) < classes), "invalid word weights")?;
    Ok(WordHead { vocabulary: Vocabulary { hashes, idf, unknown_idf, function_weight }, starts, weights })
}

fn read_vectors(reader: &mut Reader<'_>, classes: usize) -> Result<VectorHead, Error> {
    let encoder_hash = reader.string()?;
    let center = reader.list(f32::from_le_bytes)?;
    let scales = reader.list(f32::from_le_bytes)?;
    let weights = reader.list(i8::from_le_bytes)?;
    check((1..=DIMENSIONS_MAX).contains(&center.len()), "invalid vector length")?;
    check(scales.len() == classes && weights.len() == classes * center.len(), "invalid vector weights")?;
    check(center.iter().chain(&scales).all(|number| number.abs() <= NUMBER_MAX), "invalid number")?;
    Ok(VectorHead { encoder_hash, center, scales, weights })
}

fn write_list<T: Copy, const N: usize>(out: &mut Vec<u8>, items: &[T], to_bytes: impl Fn(T) -> [u8; N]) {
    out.extend((items.len() as u32).to_le_bytes());
    out.extend(items.iter().copied().flat_map(to_bytes));
}

const TRUNCATED: Error = Error::Damaged("it ends too early");

struct Reader<'a>(&'a [u8]);

impl Reader<'_> {
    fn array<const N: usize>(&mut self) -> Result<[u8; N], Error> {
        let (array, rest) = self.0.split_first_chunk().ok_or(TRUNCATED)?;
        self.0 = rest;
        Ok(*array)
    }

    fn list<T, const N: usize>(&mut self, from_bytes: impl Fn([u8; N]) -> T) -> Result<Vec<T>, Error> {
        let count = u32::from_le_bytes(self.array()?) as usize;
        let bytes = self.0.split_off(..count.saturating_mul(N)).ok_or(TRUNCATED)?;
        Ok(bytes.as_chunks().0.iter().copied().map(from_bytes).collect())
    }

    fn string(&mut self) -> Result<String, Error> {
        String::from_utf8(self.list(u8::from_le_bytes)?).map_err(|_| Error::Damaged("a name is not UTF-8"))
    }
}

fn zip<A, B>(a: Vec<A>, b: Vec<B>) -> Result<Vec<(A, B)>, Error> {
    check(a.len() == b.len(), "lists of different lengths")?;
    Ok(a.into_iter().zip(b).collect())
}

fn check(is_valid: bool, problem: &'static str) -> Result<(), Error> {
    if is_valid { Ok(()) } else { Err(Error::Damaged(problem)) }
}
