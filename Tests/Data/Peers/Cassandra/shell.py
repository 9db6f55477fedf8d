"""Runs cqlsh as PyPI installs it, in a home folder of its own, where it keeps its history."""

import os
import runpy
import tempfile

with tempfile.TemporaryDirectory() as os.environ["HOME"]:
    runpy.run_path(os.path.join(os.environ["PYTHONPATH"], "bin", "cqlsh"), run_name="__main__")
