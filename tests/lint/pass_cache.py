"""Remembers the units that passed clang-tidy, by the content of everything that the result depends on.

Like ccache's directory, the cache is shared by all work trees and may be deleted at any time.
"""

import hashlib
import json
import os
import pathlib
import subprocess
from collections.abc import Iterable


class PassCache:
    def __init__(self, program: str, root: pathlib.Path) -> None:
        self.root = root
        self.directory = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache", "gatehouse/clang-tidy")
        self.directory.mkdir(parents=True, exist_ok=True)
        version = subprocess.check_output([program, "--version"], text=True)
        self.version = [line for line in version.splitlines() if "Host CPU" not in line]

    def entry(self, arguments: Iterable[str], files: set[pathlib.Path]) -> pathlib.Path:
        """The file that exists if a run with these arguments, which read these files, has passed."""
        configurations = {directory / ".clang-tidy" for directory in {parent for file in files for parent in file.parents}}
        contents = sorted((self._portable(str(file)), hashlib.sha256(file.read_bytes()).hexdigest())
                          for file in files | configurations if file.exists())
        key = json.dumps([self.version, list(map(self._portable, arguments)), contents])
        return self.directory / hashlib.sha256(key.encode()).hexdigest()

    def _portable(self, text: str) -> str:
        return text.replace(str(self.root), "$ROOT")
