"""Tests that source-times.sh restores times only when the build cache matches the clone."""

import os
import subprocess
import tempfile
import unittest
from pathlib import Path

SCRIPT = Path(__file__).resolve().with_name("source-times.sh")
OLD_NS = 1_000_000_000_123_456_789


class SourceTimesTest(unittest.TestCase):
    def setUp(self) -> None:
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.fingerprints = self.root / "target/release/.fingerprint"
        self.fingerprints.mkdir(parents=True)
        for name in ["built", "fresh"]:
            subprocess.run(["git", "init", "--quiet", self.root / name], check=True)
            (self.root / name / "my lib.rs").write_text("one")
        os.utime(self.root / "built/my lib.rs", ns=(OLD_NS, OLD_NS))
        self.run_script("built", "save")

    def run_script(self, clone: str, command: str) -> None:
        env = {**os.environ, "CARGO_TARGET_DIR": str(self.root / "target")}
        subprocess.run([SCRIPT, command], cwd=self.root / clone, env=env, check=True, capture_output=True)

    def is_restored(self) -> bool:
        self.run_script("fresh", "restore")
        return (self.root / "fresh/my lib.rs").stat().st_mtime_ns == OLD_NS

    def test_same_content_gets_its_times_back(self) -> None:
        self.assertTrue(self.is_restored())

    def test_changed_file_is_compiled_again(self) -> None:
        (self.root / "fresh/my lib.rs").write_text("two")
        self.assertFalse(self.is_restored())

    def test_added_file_is_compiled_again(self) -> None:
        (self.root / "fresh/build.rs").touch()
        self.assertFalse(self.is_restored())

    def test_later_build_invalidates_the_record(self) -> None:
        later_s = (self.root / "target/source-times").stat().st_mtime + 1
        os.utime(self.fingerprints, (later_s, later_s))
        self.assertFalse(self.is_restored())


if __name__ == "__main__":
    unittest.main()
