# SPDX-License-Identifier: Apache-2.0
"""plot.py: SVG plots. They have a white background, so that they also work on a dark page."""
from __future__ import annotations

import html
import math
from collections.abc import Iterable, Mapping, Sequence

WIDTH, HEIGHT = 720, 300
LEFT, RIGHT, TOP, BOTTOM = 80, 530, 44, 250
COLORS = ("#0b62a4", "#c4560c")
GRID = "#ddd"


class LogAxis:
    """Covers the positive values with whole powers of ten, between two pixel positions."""

    def __init__(self, values: Iterable[float], start: int, end: int) -> None:
        powers = [math.log10(value) for value in values if value > 0] or [0]
        self.ticks = [10**power for power in range(math.floor(min(powers)), math.floor(max(powers)) + 2)]
        self.start, self.end = start, end

    def at(self, value: float) -> int:
        """Zero is drawn at the start."""
        decades = math.log10(max(1, value / self.ticks[0]))
        return round(self.start + (self.end - self.start) * decades / (len(self.ticks) - 1))


class LinearAxis:
    """Covers zero and the values with multiples of a step, between two pixel positions."""

    def __init__(self, values: Iterable[float], step: int, start: int, end: int) -> None:
        self.ticks = [step * i for i in range(max(1, math.ceil(max(values) / step)) + 1)]
        self.start, self.end = start, end

    def at(self, value: float) -> int:
        return round(self.start + (self.end - self.start) * value / self.ticks[-1])


def text(x: float, y: float, words: str, anchor: str = "middle", color: str = "#222") -> str:
    return f'<text x="{x:.0f}" y="{y:.0f}" text-anchor="{anchor}" fill="{color}">{html.escape(words)}</text>'


def points(places: Iterable[tuple[float, float]]) -> str:
    return 'points="' + " ".join(f"{x:.0f},{y:.0f}" for x, y in places) + '"'


def picture(title: str, parts: Iterable[str], height: int = HEIGHT) -> str:
    return "\n".join([f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{height}" viewBox="0 0 {WIDTH} {height}" '
                      'font-family="sans-serif" font-size="12">', f"<title>{html.escape(title)}</title>",
                      '<rect width="100%" height="100%" fill="white"/>',
                      f'<g font-weight="bold">{text(12, 22, title, "start")}</g>', *parts, "</svg>", ""])


def horizontal_grid(axis: LogAxis | LinearAxis, right: int) -> list[str]:
    return [f'<path d="M{LEFT} {axis.at(tick)}H{right}" stroke="{GRID}"/>' + text(LEFT - 8, axis.at(tick) + 4, f"{tick:,}", "end")
            for tick in axis.ticks]


def vertical_line(x: float, tick: float, bottom: int = BOTTOM) -> str:
    return f'<path d="M{x:.0f} {TOP}V{bottom}" stroke="{GRID}"/>' + text(x, bottom + 18, f"{tick:,}")


def curve(index: int, name: str, places: Sequence[tuple[int, int]]) -> list[str]:
    """A series and its legend. Series alternate in color, and the second pair is dashed."""
    color, legend_y = COLORS[index % 2], TOP + 10 + 22 * index
    style = f'fill="none" stroke="{color}" stroke-width="2"' + (' stroke-dasharray="6 4"' if index >= 2 else "")
    return [f"<polyline {points(places)} {style}/>", *(f'<circle cx="{x}" cy="{y}" r="3" fill="{color}"/>' for x, y in places),
            f'<path d="M{RIGHT + 24} {legend_y}h26" {style}/>', text(RIGHT + 58, legend_y + 4, name, "start")]


def lines(x_label: str, y_label: str, xs: Sequence[int], series: Mapping[str, Sequence[float]]) -> str:
    """Both axes are logarithmic. A value that is 0 or NaN has no point."""
    def x_at(x: float) -> int:
        return round(LEFT + (RIGHT - LEFT) * math.log(x / xs[0]) / (math.log(xs[-1] / xs[0]) or 1))

    axis = LogAxis((y for ys in series.values() for y in ys), BOTTOM, TOP)
    parts = [text((LEFT + RIGHT) / 2, HEIGHT - 10, x_label), *horizontal_grid(axis, RIGHT), *(vertical_line(x_at(x), x) for x in xs)]
    for index, (name, ys) in enumerate(series.items()):
        parts += curve(index, name, [(x_at(x), axis.at(y)) for x, y in zip(xs, ys) if y > 0])
    return picture(f"{y_label}, by {x_label}", parts)


def percentages(title: str, x_label: str, xs: Sequence[int], series: Mapping[str, Sequence[float]]) -> str:
    """Like lines(), with linear axes."""
    across, up = LinearAxis(xs, 50, LEFT, RIGHT), LinearAxis((y for ys in series.values() for y in ys), 20, BOTTOM, TOP)
    parts = [text((LEFT + RIGHT) / 2, HEIGHT - 10, x_label), *horizontal_grid(up, RIGHT),
             *(vertical_line(across.at(x), x) for x in across.ticks)]
    for index, (name, ys) in enumerate(series.items()):
        parts += curve(index, name, [(across.at(x), up.at(y)) for x, y in zip(xs, ys)])
    return picture(title, parts)


def pairs(title: str, names: tuple[str, str], rows: Mapping[str, Sequence[float]]) -> str:
    """A dot plot that compares two systems. On a logarithmic axis, the distance between a row's dots shows their ratio."""
    label_width, row_height = 230, 26
    bottom = TOP + row_height * len(rows)
    axis = LogAxis((value for pair in rows.values() for value in pair), label_width + 30, WIDTH - 45)
    parts = [vertical_line(axis.at(tick), tick, bottom) for tick in axis.ticks]
    for index, name in enumerate(names):
        x = WIDTH - 150 + 85 * index
        parts += [f'<circle cx="{x}" cy="18" r="5" fill="{COLORS[index]}"/>', text(x + 10, 22, name, "start")]
    for index, (label, pair) in enumerate(rows.items()):
        y = TOP + row_height * index + row_height // 2
        (low, low_color), (high, high_color) = dots = sorted(zip(pair, COLORS))
        parts += [text(label_width, y + 4, label, "end"), f'<path d="M{axis.at(low)} {y}H{axis.at(high)}" stroke="#999"/>',
                  *(f'<circle cx="{axis.at(value)}" cy="{y}" r="5" fill="{color}"/>' for value, color in dots),
                  text(axis.at(low) - 9, y + 4, f"{low:,}", "end", low_color),
                  text(axis.at(high) + 9, y + 4, f"{high:,}", "start", high_color)]
    return picture(title, parts, bottom + 30)


def timeline(title: str, event: str, seconds: Sequence[int], series: Mapping[str, Sequence[Sequence[float]]]) -> str:
    """Each series has a (minimum, median, maximum) for the interval that starts at each second. The event starts at second 0."""
    right, tick_s = WIDTH - 75, 5

    def x_at(second: float) -> int:
        return round(LEFT + (right - LEFT) * (second - seconds[0]) / len(seconds))

    axis = LogAxis((value for samples in series.values() for sample in samples for value in sample), BOTTOM, TOP)
    parts = [f'<path d="M{x_at(0)} {TOP}H{right}V{BOTTOM}H{x_at(0)}" fill="#f4f4f4"/>', *horizontal_grid(axis, right),
             *(vertical_line(x_at(second), second) for second in range(seconds[0], seconds[-1] + 2) if second % tick_s == 0),
             text(x_at(0) + 8, TOP + 17, event, "start"), text((LEFT + right) / 2, HEIGHT - 10, "Seconds since the fault began")]
    for (name, samples), color in zip(series.items(), COLORS):
        low, median, high = ([(x_at(second + 0.5), axis.at(y)) for second, y in zip(seconds, ys)] for ys in zip(*samples))
        parts += [f'<polygon {points(low + high[::-1])} fill="{color}" opacity="0.2"/>',
                  f'<polyline {points(median)} fill="none" stroke="{color}" stroke-width="2"/>',
                  text(right + 8, median[-1][1] + 4, name, "start", color)]
    return picture(title, parts)
