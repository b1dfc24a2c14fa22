# SPDX-License-Identifier: Apache-2.0
"""
partitioned.py: chooses the programs with AddressSanitizer. Import it before cluster.

HOLDFAST_PARTITIONS_BIN names their directory (default: build/asan in the source tree, by `make MODE=asan both-programs`).
"""
import os

ASAN = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "build", "asan")
os.environ["HOLDFAST_BIN"] = os.environ.get("HOLDFAST_PARTITIONS_BIN", ASAN)
