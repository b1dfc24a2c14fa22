# SPDX-License-Identifier: Apache-2.0
"""plot.py: curves as SVG, with two logarithmic axes."""
from __future__ import annotations

import html
import math
from collections.abc import Mapping, Sequence

WIDTH, HEIGHT = 720, 300
LEFT, RIGHT, TOP, BOTTOM = 80, 530, 36, 250
COLOURS = ("#0b62a4", "#c4560c")


def text(x: float, y: float, words: str, anchor: str = "middle") -> str:
    return f'<text x="{x:.0f}" y="{y:.0f}" text-anchor="{anchor}">{html.escape(words)}</text>'


def lines(x_label: str, y_label: str, xs: Sequence[int], series: Mapping[str, Sequence[float]]) -> str:
    """Series alternate in colour, and the second pair is dashed. A value that is 0 or NaN has no point."""
    powers = [math.log10(y) for ys in series.values() for y in ys if y > 0] or [0]
    low, high = math.floor(min(powers)), math.floor(max(powers)) + 1

    def x_at(x: float) -> float:
        return LEFT + (RIGHT - LEFT) * math.log(x / xs[0]) / (math.log(xs[-1] / xs[0]) or 1)

    def y_at(y: float) -> float:
        return BOTTOM - (BOTTOM - TOP) * (math.log10(y) - low) / (high - low)

    parts = [f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{HEIGHT}" font-family="sans-serif" font-size="12">',
             f"<title>{html.escape(f'{y_label}, by {x_label}')}</title>", '<rect width="100%" height="100%" fill="white"/>',
             text((LEFT + RIGHT) / 2, HEIGHT - 10, x_label), text(LEFT, TOP - 16, y_label)]
    for power in range(low, high + 1):
        y = y_at(10**power)
        parts += [f'<path d="M{LEFT} {y:.0f}H{RIGHT}" stroke="#ddd"/>', text(LEFT - 8, y + 4, f"{10**power:,}", "end")]
    for point in xs:
        parts += [f'<path d="M{x_at(point):.0f} {TOP}V{BOTTOM}" stroke="#ddd"/>', text(x_at(point), BOTTOM + 18, f"{point:,}")]
    for index, (name, ys) in enumerate(series.items()):
        colour, legend_y = COLOURS[index % 2], TOP + 10 + 22 * index
        style = f'fill="none" stroke="{colour}" stroke-width="2"' + (' stroke-dasharray="6 4"' if index >= 2 else "")
        places = [(round(x_at(x)), round(y_at(y))) for x, y in zip(xs, ys) if y > 0]
        parts.append(f'<polyline points="{" ".join(f"{x},{y}" for x, y in places)}" {style}/>')
        parts += [f'<circle cx="{x}" cy="{y}" r="3" fill="{colour}"/>' for x, y in places]
        parts += [f'<path d="M{RIGHT + 24} {legend_y}h26" {style}/>', text(RIGHT + 58, legend_y + 4, name, "start")]
    return "\n".join([*parts, "</svg>", ""])
