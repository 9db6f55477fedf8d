"""Measures how long a switch takes, and makes the table."""

import statistics

from support import check, eventually, now, say, side_by_side

NODE_SECONDS, SITE_SECONDS = 1, 10
# A process that is killed may own the partition, which another takes over when its lease of 5 s has expired.
OWNER_SECONDS: int = 8


class Times:
    def __init__(self):
        # By fault and what is measured: the seconds of each run, and their limit if there is one.
        self.rows = {}

    def add(self, fault, what, seconds, limit=None):
        say(f"    {what}: {seconds:.2f} s")
        self.rows.setdefault((fault, what, limit), []).append(seconds)

    def measure(self, fault, began, conditions):
        """Polls each of (what, limit, condition, seconds to add) on a thread of its own until it holds."""
        def wait(what, limit, condition, extra=0):
            eventually(condition, f"{fault}: {what}", pause=0.05)
            return what, now() - began + extra, limit

        for row in side_by_side(lambda row: wait(*row), conditions):
            self.add(fault, *row)

    def table(self, order):
        lines = ["| fault | until | runs | median s | longest s | limit s |", "| --- | --- | ---: | ---: | ---: | ---: |"]
        for (fault, what, limit), runs in sorted(self.rows.items(), key=lambda row: order.index(row[0][0])):
            cells = [fault, what, len(runs), f"{statistics.median(runs):.2f}", f"{max(runs):.2f}", "" if limit is None else limit]
            lines.append(f"| {' | '.join(map(str, cells))} |")
        return "\n".join(lines)

    def check(self):
        late = [f"{fault}: {max(runs):.2f} s until {what}; the limit is {limit} s"
                for (fault, what, limit), runs in self.rows.items() if limit is not None and max(runs) > limit]
        check(not late, "\n".join(late))
