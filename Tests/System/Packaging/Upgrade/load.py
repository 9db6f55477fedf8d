"""A light, steady stream of requests of one kind."""

import itertools
import threading
import traceback
from collections.abc import Callable

from support import check, eventually

# The number of acknowledgements to wait for. The first of them may be for a request from before the wait began.
PROGRESS: int = 2


class Load(threading.Thread):
    """Calls `attempt` with 1, 2, 3 and so on. It returns whether its request was acknowledged, and raises if the response is wrong."""

    def __init__(self, name: str, attempt: Callable[[int], object], interval: float = 0.1) -> None:
        super().__init__(name=name, daemon=True)
        self.attempt: Callable[[int], object] = attempt
        self.interval: float = interval
        self.acknowledged: int = 0
        self.failed: int = 0
        self.error: str = ""
        self.stopping: threading.Event = threading.Event()

    def run(self) -> None:
        try:
            for number in itertools.count(1):
                if self.attempt(number):
                    self.acknowledged += 1
                else:
                    self.failed += 1
                if self.stopping.wait(self.interval):
                    return
        except Exception:
            self.error = traceback.format_exc()

    def await_progress(self, before: int) -> None:
        eventually(lambda: self.error or self.acknowledged >= before + PROGRESS, f"progress of {self.name}")
        check(not self.error, f"{self.name}: {self.error}")

    def stop(self) -> None:
        self.stopping.set()
        self.join()
        check(not self.error, f"{self.name}: {self.error}")
