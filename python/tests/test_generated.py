"""Code that is generated from the protocol buffers imports beside the package."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

import nemcon


@pytest.mark.parametrize("order", [1, -1])
def test_generated_modules_import_in_either_order_of_the_path(tmp_path: Path, order: int) -> None:
    generated = tmp_path / "nemcon" / "v1"
    generated.mkdir(parents=True)
    (generated / "application_pb2.py").write_text("NAME = 'generated'")
    path = os.pathsep.join([str(tmp_path), str(Path(nemcon.__file__).parents[1])][::order])
    program = "from nemcon.v1.application_pb2 import NAME; from nemcon import transact; print(NAME)"
    printed = subprocess.check_output([sys.executable, "-B", "-c", program], env={**os.environ, "PYTHONPATH": path})
    assert printed.strip() == b"generated"
