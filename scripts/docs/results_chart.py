"""Draws the throughput table of results/README.md as an SVG chart of ratios and their intervals."""

import math
import re

from programs import DocsError

# | durability class | workload | Walrus | compared with | its rate | ratio [low, high] |
ROW = re.compile(r"(?m)^\| `(\S+)` \| (.+?) \| [\d,]+ \| (.+?) \| [\d,]+ \| (\S+) \[(\S+), (\S+)\]")
WIDTH, TOP, ROW_HEIGHT = 900, 64, 26
AXIS_LEFT, DOUBLING_WIDTH = 490, 80  # The axis is logarithmic, and begins at a ratio of 0.5.
TICKS = (0.5, 1, 2, 4, 8, 16)


def x_of(ratio: float) -> int:
    return round(AXIS_LEFT + DOUBLING_WIDTH * math.log2(ratio / TICKS[0]))


def text(x: int, y: int, content: str, attributes: str = "") -> str:
    return f'<text x="{x}" y="{y}"{attributes}>{content}</text>'


def chart(results_page: str) -> str:
    rows = ROW.findall(results_page.partition("\n## Throughput\n")[2].partition("\n## ")[0])
    if not rows:
        raise DocsError('results/README.md has no table under the heading "Throughput"')
    bottom = TOP + ROW_HEIGHT * len(rows)
    height = bottom + 52
    bold, centered = ' font-weight="bold"', ' text-anchor="middle"'
    svg = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {height}" width="{WIDTH}" '
        f'height="{height}" font-family="Helvetica, Arial, sans-serif" font-size="12" '
        'fill="#1f2328">',
        f'<rect width="{WIDTH}" height="{height}" fill="#fff"/>',
        text(10, 22, "Write throughput of Walrus relative to Kafka and RocksDB",
             bold + ' font-size="15"'),
        text(10, TOP - 10, "Workload", bold), text(262, TOP - 10, "Durability", bold),
        text(342, TOP - 10, "Compared with", bold),
        text(x_of(math.sqrt(TICKS[0] * TICKS[-1])), bottom + 40,
             "Ratio of records per second, with its 95% interval (log scale)", centered)]
    for tick in TICKS:
        color = "#57606a" if tick == 1 else "#e1e4e8"
        svg += [f'<path d="M{x_of(tick)} {TOP}V{bottom}" stroke="{color}"/>',
                text(x_of(tick), bottom + 18, "equal" if tick == 1 else f"{tick}x", centered)]
    for index, (durability, workload, other, ratio, low, high) in enumerate(rows):
        y = TOP + ROW_HEIGHT * index + ROW_HEIGHT // 2
        color = "#0b62c4" if float(low) > 1 else "#6e7781"
        svg += [
            text(10, y + 4, workload), text(262, y + 4, durability), text(342, y + 4, other),
            f'<path d="M{x_of(float(low))} {y}H{x_of(float(high))}" stroke="{color}" '
            'stroke-width="2"/>',
            f'<circle cx="{x_of(float(ratio))}" cy="{y}" r="4.5" fill="{color}"/>',
            text(x_of(float(high)) + 6, y + 4, f"{ratio}x", f' fill="{color}"')]
    return "\n".join([*svg, "</svg>"]) + "\n"
