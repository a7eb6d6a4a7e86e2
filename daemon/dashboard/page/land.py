#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""land.py land-110m.json >land.svg: the coastlines, in quarters of a degree, from Natural Earth's land as TopoJSON
(npm has it as world-atlas 2.0.2). Not part of the build."""
import itertools
import json
import sys

STEPS = 4  # a degree
LEFT, SOUTH = -170, -58  # where the map ends


def arc(world: dict, index: int) -> list[tuple[int, int]]:
    (scale_x, scale_y), (left, bottom) = world["transform"]["scale"], world["transform"]["translate"]
    xs, ys = map(itertools.accumulate, zip(*world["arcs"][max(index, ~index)]))
    points = [(round((x * scale_x + left) * STEPS), round(-(y * scale_y + bottom) * STEPS)) for x, y in zip(xs, ys)]
    return points if index >= 0 else points[::-1]


def outline(points: list[tuple[int, int]]) -> str:
    """Land that crosses the date line stays in one piece."""
    turn = 360 * STEPS
    x, y = points[0]
    steps = [((b[0] - a[0] + turn // 2) % turn - turn // 2, b[1] - a[1]) for a, b in itertools.pairwise(points) if a != b]
    path = f"M{x + turn if x < LEFT * STEPS else x} {y}l" + " ".join(f"{dx} {dy}" for dx, dy in steps) + "z"
    return path.replace(" -", "-") if -y > SOUTH * STEPS and steps else ""


def main() -> None:
    with open(sys.argv[1]) as file:
        world = json.load(file)
    rings = itertools.chain.from_iterable(world["objects"]["land"]["geometries"][0]["arcs"])
    path = "".join(outline([point for index in ring for point in arc(world, index)]) for ring in rings)
    print("<!-- Natural Earth 1:110m land, which is in the public domain (naturalearthdata.com). Made by land.py. -->")
    print(f'<svg xmlns="http://www.w3.org/2000/svg"><path id="land" transform="scale({1 / STEPS})" d="{path}"/></svg>')


if __name__ == "__main__":
    main()
