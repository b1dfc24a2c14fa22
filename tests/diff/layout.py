# SPDX-License-Identifier: Apache-2.0
"""layout.py: the configuration of partitions with given bounds."""
from collections.abc import Sequence


def partitions(bounds: Sequence[bytes]) -> str:
    starts = ["", *(f'from_hex = "{bound.hex()}";' for bound in bounds)]
    ends = [*(f'to_hex = "{bound.hex()}";' for bound in bounds), ""]
    rows = [f'{{ name = "p{number}"; {start} {end} }}' for number, (start, end) in enumerate(zip(starts, ends))]
    return f"partitions = ( {', '.join(rows)} );" if bounds else ""
