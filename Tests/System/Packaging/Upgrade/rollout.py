"""Restarts one process at a time with another release, while the loads run."""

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
        # Version 0.1.0, which --old can still name, needs steps of its own in docs/operations/upgrading.md.
        self.is_0_1_0: bool = "0.1.0" in self.version.split()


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
        """Returns once the process is ready, and every load has been acknowledged in the new mix of versions."""
        def is_alive_and_ready() -> object:
            site.check_alive()
            return is_ready()

        began, before = now(), self.version_of(site, name)
        process = site.processes.pop(name)
        process.terminate()
        status = process.wait(PATIENCE_SECONDS)
        check(status == 0, f"{name} of {before} stopped with status {status}")
        while_down()
        command = site.commands[name]
        command[0] = release.programs / Path(command[0]).name
        site.start()
        eventually(is_alive_and_ready, f"{name} is ready with {release.version}")
        after = self.version_of(site, name)
        check(after == release.version, f"{name} runs {after} instead of {release.version}")
        self.await_progress()
        site.check_alive()
        self.restarts += 1
        say(f"{name}: {before} -> {after} in {now() - began:.1f} s; {sum(load.acknowledged for load in self.loads)} acknowledged")

    def version_of(self, site: Site, name: str) -> str:
        """Looks at the executable that the process runs, whatever it was meant to run."""
        site.check_alive()
        running, program = Path(f"/proc/{site.processes[name].pid}/exe"), Path(site.commands[name][0]).name
        return next((release.version for release in (self.old, self.new) if running.samefile(release.programs / program)), "another release")
