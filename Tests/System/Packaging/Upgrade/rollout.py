"""Restarts processes with another release, while the loads run."""

import functools
from collections.abc import Callable
from pathlib import Path

from load import Load
from sites import Site, run
from support import PATIENCE_SECONDS, check, eventually, now, say


def programs_of(package: Path) -> Path:
    return (package / "bin" if (package / "bin").is_dir() else package).resolve()


class Release:
    def __init__(self, package: Path) -> None:
        """Takes an unpacked package, or a directory of programs such as .build/debug."""
        self.programs: Path = programs_of(package)
        self.apus: Path = self.programs / "apus"
        self.shop: Path = self.programs / "shop"
        # A package's version includes the commit, which distinguishes packages with the same number. Other builds have
        # no commit.
        self.version: str = run(self.apus, "--version").strip().replace("(development)", f"({self.programs.name})")


class Rollout:
    def __init__(self, old: Release, new: Release) -> None:
        self.old: Release = old
        self.new: Release = new
        self.loads: list[Load] = []
        self.restarts: int = 0

    def add(self, load: Load) -> None:
        self.loads.append(load)
        load.start()

    def await_progress(self) -> None:
        for load, before in [(load, load.acknowledged) for load in self.loads]:
            load.await_progress(before)

    def stop_loads(self) -> None:
        for load in self.loads:
            load.stop()

    def restart(self, site: Site, name: str, release: Release, is_ready: Callable[[], object],
                while_down: Callable[[], object] = lambda: None) -> None:
        self.replace(site, {name: is_ready}, release, while_down)

    def replace(self, site: Site, probes: dict[str, Callable[[], object]], release: Release,
                while_down: Callable[[], object] = lambda: None) -> None:
        """Stops all processes of `probes` in order, and then starts them. Returns once they are ready, and every load has progressed."""
        def is_alive_and_ready(name: str) -> object:
            site.check_alive()
            return probes[name]()

        began, before = now(), {name: self.version_of(site, name) for name in probes}
        for name in probes:
            process = site.processes.pop(name)
            process.terminate()
            status = process.wait(PATIENCE_SECONDS)
            check(status == 0, f"{name} of {before[name]} stopped with status {status}")
            command = site.commands[name]
            command[0] = release.programs / Path(command[0]).name
        while_down()
        site.start()
        for name in probes:
            eventually(functools.partial(is_alive_and_ready, name), f"{name} is ready with {release.version}")
            after = self.version_of(site, name)
            check(after == release.version, f"{name} runs {after} instead of {release.version}")
        self.await_progress()
        site.check_alive()
        self.restarts += len(probes)
        say(f"{', '.join(probes)}: now {release.version}, in {now() - began:.1f} s; {sum(load.acknowledged for load in self.loads)} acknowledged")

    def expect_rejection(self, site: Site, program: str, *arguments: object, **variables: str) -> None:
        """Checks that a process of the new release does not start beside the old ones, and does not disturb them."""
        with site.network.inside(site.name):
            output = run(self.new.programs / program, *arguments, statuses=(1,), env=site.environment | variables)
        check("stop all processes of that release first" in output, f"the start has failed for another reason:\n{output}")
        self.await_progress()
        say(f"{self.new.version} does not start beside {self.old.version}")

    def version_of(self, site: Site, name: str) -> str:
        """Looks at the executable that the process runs, whatever it was meant to run."""
        site.check_alive()
        running, program = Path(f"/proc/{site.processes[name].pid}/exe"), Path(site.commands[name][0]).name
        return next((release.version for release in (self.old, self.new) if running.samefile(release.programs / program)), "another release")
