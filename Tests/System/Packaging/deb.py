#!/usr/bin/env python3
"""Installs dist/apus_….deb on a minimal Debian without Swift, and uses it: by hand, and under a real systemd. Needs root."""

import re
import shutil
import socket
import time
from pathlib import Path

from support import (
    PATH, check, debian, eventually, inside, install, network, order, packed, run, running, succeeds, workplace)

STARTS = 5


def contents(root):
    version = run("dpkg-deb", "--field", packed(".deb"), "Version")
    for program in "apus", "shop":
        said = run(*inside(root), program, "--version")
        check(re.fullmatch(re.escape(version) + r" \(\w+\)", said), f"{program} is {said}")
    check(not any(path.stat().st_mode & 0o077 for path in (root / "etc/apus").iterdir()), "only root reads the settings")
    for page, flag in ("apus-server", "--initial-cluster"), ("apus-ctl-member-add", "--learner"), ("shop-run", "--only"):
        words = page.split("-")
        offers = run(*inside(root), "bash", "-c", f""". /usr/share/bash-completion/completions/{words[0]}
            COMP_WORDS=({' '.join(words)} --) COMP_CWORD={len(words)}; _{words[0]} '' --; echo "${{COMPREPLY[@]}}" """)
        manual = run("man", "-M", root / "usr/share/man", page)
        check(flag in manual and flag in offers.split(), f"manual and completion of {page} know {flag}")


def by_hand(root, net):
    """On a new data folder each time. A file that came and went would show in the time of its folder."""
    def files():
        return set(run("find", root, "-path", root / "var/lib/apus", "-prune", "-o", "-printf", r"%p %C@\n").split("\n"))

    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as notices:
        notices.bind(str(root / "run/notify"))
        (root / "run/notify").chmod(0o666)
        notices.settimeout(60)
        shop = [*net, *inside(root, "apus:apus", ["NOTIFY_SOCKET=/run/notify", "HOME=/tmp"]), "shop", "run"]
        before, seconds = files(), []
        for start in range(STARTS):
            began = time.monotonic()
            with running(*shop, "--data", f"/var/lib/apus/{start}") as process:
                while b"READY=1" not in notices.recv(4096):
                    pass
                seconds.append(time.monotonic() - began)
                if start == STARTS - 1:
                    order(net, "`shop run`")
    print(f"       ready in {sorted(seconds)[STARTS // 2]:.2f} s, the median of {STARTS} first starts")
    check(process.returncode == 0, "SIGTERM stops it with status 0")
    changed = sorted(files() ^ before)
    made = sorted(path.name for path in (root / "var/lib/apus").iterdir() if not path.name.isdigit())
    check(not changed + made, " ".join(["it wrote nothing outside its data folder", *changed, *made]))


def units(root, net, there):
    def show(name, *patterns):
        return run(*there, "systemctl", "show", "--value", "-p", name, *patterns).split()

    check("active" not in show("ActiveState", "apus-*"), "no unit starts by itself")
    run(*there, "systemctl", "start", "apus-shop")
    order(net, "apus-shop.service")
    run(*there, "systemctl", "stop", "apus-shop")
    check(show("Result", "apus-shop") == ["success"], "it stops cleanly")

    for setting, kind in ("SHOP_PORT=8080", "renamed"), ("APUS_PORT=eighty", "wrong"):
        (root / "etc/apus/shop.env").write_text(f"{setting}\n")
        succeeds(*there, "systemctl", "start", "apus-shop")
        check(show("ExecMainStatus", "apus-shop") + show("SubState", "apus-shop") == ["64", "failed"], f"a {kind} setting is not retried")
        run(*there, "systemctl", "reset-failed")

    run(*there, "systemctl", "enable", "--now", "apus-control-plane", "apus-services.target", "apus-gateway")
    every = ["apus-control-plane", "apus-gateway", "apus-service@*"]
    order(net, "the units of control plane, services and gateway")
    fed = set(show("WatchdogTimestampMonotonic", *every))
    eventually(lambda: fed.isdisjoint(show("WatchdogTimestampMonotonic", *every)), "the watchdogs being fed")
    check(show("NRestarts", *every) == ["0"] * 7, "all seven feed their watchdogs, and none was restarted")

    processes = set(show("MainPID", *every))
    run(*there, "dpkg", "--install", "/apus.deb")
    check(set(show("MainPID", *every)) == processes and "eighty" in (root / "etc/apus/shop.env").read_text(),
          "an upgrade restarts nothing, and keeps the settings")
    run(*there, "dpkg", "--purge", "apus")
    check(set(show("ActiveState", "apus-*")) <= {"inactive"} and (root / "var/lib/apus/services/order.db").exists(),
          "a purge stops the units cleanly, and keeps the data")

    run(*there, "sh", "-ec", """tar -xzf /apus.tar.gz --strip-components=1 -C /usr/local
        cp -rn /usr/local/etc/apus /etc; systemctl daemon-reload; systemctl start apus-shop""")
    order(net, "the unit of the archive, on the same data")


def under_systemd(root, net):
    def first_process():
        children = Path(f"/proc/{machine.pid}/task/{machine.pid}/children").read_text().split()
        return next((child for child in children if Path(f"/proc/{child}/root/run/systemd/private").exists()
                     and Path(f"/proc/{child}/comm").read_text() == "systemd\n"), None)

    install(root, "systemd")
    (root / "etc/hostname").write_text("machine\n")
    with running("systemd-nspawn", "--boot", "--register=no", "--keep-unit", "--link-journal=no", f"--directory={root}",
                 f"--network-namespace-path=/run/netns/{net[-1]}") as machine:
        there = ["nsenter", "--all", "--target", eventually(first_process, "systemd"), "env", "-i", PATH]
        eventually(lambda: succeeds(*there, "systemctl", "is-active", "multi-user.target"), "the end of the boot")
        try:
            units(root, net, there)
        except SystemExit:
            print(run(*there, "journalctl", "--lines=40"))
            raise


def main():
    with workplace() as work, network("deb") as net:
        root = debian(work / "root")
        for ending in ".deb", ".tar.gz":
            shutil.copy(packed(ending), root / f"apus{ending}")
        install(root, "/apus.deb")
        check(True, f"it installs with {run('dpkg-deb', '--field', packed('.deb'), 'Depends')}")
        contents(root)
        by_hand(root, net)
        under_systemd(root, net)


if __name__ == "__main__":
    main()
