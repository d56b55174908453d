"""Downloads real models into DIR and records what Hugging Face's tokenizers and onnxruntime compute for them.

    encoder-reference.py DIR

The ignored tests in extensions/encoder/src/tests/real_models.rs compare our results with these.
"""

import json
import random
import sys
from pathlib import Path

import numpy as np
import onnxruntime
from huggingface_hub import hf_hub_download
from tokenizers import Tokenizer

MODELS = {
    "english": ("sentence-transformers/all-MiniLM-L6-v2", ["model.safetensors", "vocab.txt"]),
    "multilingual": ("sentence-transformers/paraphrase-multilingual-MiniLM-L12-v2", ["model.safetensors"]),
    "cased": ("google-bert/bert-base-cased", ["vocab.txt"]),
    "onnx": ("Xenova/all-MiniLM-L6-v2", ["onnx/model.onnx"]),
}
QUESTIONS = (Path(__file__).resolve().parent.parent / "bench/encoder-questions.txt").read_text("utf-8").splitlines()
UNUSUAL = [
    "", " \t\r\n", "Ünïcödé İstanbul STRASSE straße ΟΔΟΣ", "cafe\u0301 ﬁnal ① ㍿ ｆｕｌｌ　ｗｉｄｔｈ～", "ｶﾞｷﾞ 返品したいです",
    "환불하고 싶어요", "Где мой заказ?", "أين طلبي؟", "मेरा ऑर्डर कहाँ है?", "คำสั่งซื้อของฉันอยู่ที่ไหน", "Đơn hàng của tôi ở đâu?",
    "👍🏽 👨‍👩‍👧 ❤️", "zero\u200bwidth\u00adsoft\u00a0space\x00\x07\ufffd", "a" * 300, "word " * 300,
    "https://shop.example/a?b=1&c=%20 jo@shop.example $12.50 10'000",
]
# Latin, combining marks, Greek, Cyrillic, punctuation, kana, Han, Hangul, full-width forms and emoji.
BLOCKS = [(0, 0x7F), (0xA0, 0x24F), (0x300, 0x36F), (0x391, 0x3A1), (0x400, 0x45F), (0x2000, 0x2064), (0x3000, 0x30FF),
          (0x4E00, 0x9FA5), (0xAC00, 0xD7A3), (0xFF01, 0xFF9F), (0x1F600, 0x1F64F)]


def random_texts(count):
    rng = random.Random(1)

    def word():
        block = rng.choice(BLOCKS)
        return "".join(chr(rng.randint(*block)) for _ in range(rng.randint(1, 6)))

    return ["".join(word() + rng.choice(["", " "]) for _ in range(rng.randint(1, 8))) for _ in range(count)]


def mean_vector(session, ids):
    ids = np.array([ids], dtype=np.int64)
    inputs = {"input_ids": ids, "attention_mask": np.ones_like(ids), "token_type_ids": np.zeros_like(ids)}
    return session.run(None, inputs)[0][0].mean(axis=0).tolist()


def main(root):
    for folder, (repository, files) in MODELS.items():
        for file in ["config.json", "tokenizer.json", *files]:
            hf_hub_download(repository, file, local_dir=root / folder)
        tokenizer = Tokenizer.from_file(str(root / folder / "tokenizer.json"))
        tokenizer.no_padding()
        tokenizer.enable_truncation(128)
        ids = [(text, tokenizer.encode(text).ids) for text in QUESTIONS + UNUSUAL + random_texts(5000)]
        (root / folder / "ids.json").write_text(json.dumps(ids))
        if folder == "onnx":
            session = onnxruntime.InferenceSession(root / folder / "onnx/model.onnx")
            vectors = [(text, mean_vector(session, text_ids)) for text, text_ids in ids[: len(QUESTIONS + UNUSUAL)]]
            (root / "vectors.json").write_text(json.dumps(vectors))


if __name__ == "__main__":
    main(Path(sys.argv[1]))
