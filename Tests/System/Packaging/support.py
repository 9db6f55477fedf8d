"""What the tests of the packaging share: commands, waiting, a Debian without Swift, and networks of their own."""

import contextlib
import os
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
PATH = "PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"


def run(*command, **options):
    """What a command prints. The test ends if it fails."""
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, **options)
    if done.returncode:
        sys.exit(f"FAILED with {done.returncode}: {' '.join(map(str, command))}\n{done.stdout[-4000:]}{done.stderr[-4000:]}")
    return done.stdout.strip()


def succeeds(*command):
    return subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True).returncode == 0


def check(holds, claim):
    if not holds:
        sys.exit(f"FAILED {claim}")
    print(f"ok     {claim}", flush=True)


def eventually(condition, what, seconds=60):
    deadline = time.monotonic() + seconds
    while not (result := condition()):
        if time.monotonic() > deadline:
            sys.exit(f"FAILED to see in {seconds} s: {what}")
        time.sleep(0.1)
    return result


@contextlib.contextmanager
def running(*command, **options):
    """A process that is stopped afterwards. Its log is shown if the test fails."""
    with tempfile.TemporaryFile() as log:
        process = subprocess.Popen(command, **{"stdin": subprocess.DEVNULL, "stdout": log, "stderr": log, **options})
        try:
            yield process
        except BaseException:
            log.seek(0)
            sys.stderr.write(log.read()[-1000:].decode(errors="replace"))
            raise
        finally:
            process.terminate()
            try:
                process.wait(60)
            finally:
                process.kill()


@contextlib.contextmanager
def workplace():
    """A temporary folder that other users can enter."""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("stopped"))
    with tempfile.TemporaryDirectory(prefix="apus-packaging-") as folder:
        os.chmod(folder, 0o755)
        yield Path(folder)


@contextlib.contextmanager
def network(name):
    """The words that run a command in a new network namespace; the last is its name."""
    name = f"apus-{os.getpid()}-{name}"
    run("ip", "netns", "add", name)
    try:
        run("ip", "-n", name, "link", "set", "lo", "up")
        yield ["ip", "netns", "exec", name]
    finally:
        run("ip", "netns", "delete", name)


def inside(root, user="0:0", variables=(), read_only=False, mounts=()):
    """The words that run a command in a root folder. Mounts, pairs of source and target, end with the command."""
    steps = [f"mount --bind {'-o ro' if read_only else ''} {root} {root}", f"mount -t proc proc {root}/proc"]
    steps += [f"mount --bind {source} {root}{target}" for source, target in mounts]
    return ["unshare", "--mount", "sh", "-ec", "; ".join(steps) + '; exec "$@"', "sh",
            "chroot", f"--userspec={user}", root, "env", "-i", PATH, *variables]


def packed(ending):
    return next(ROOT.glob(f"dist/apus_*{ending}"), None) or sys.exit("there is nothing in dist/: run `make package`")


def debian(root):
    """Makes a folder `debootstrap --variant=minbase` of this machine's release, from a copy that is kept."""
    if os.getuid():
        sys.exit("this test needs root")
    release = run("sh", "-c", ". /etc/os-release; echo $VERSION_CODENAME")
    kept = Path(os.environ.get("XDG_CACHE_HOME", Path.home() / ".cache"), "apus", f"minbase-{release}.tar")
    root.mkdir()
    if kept.exists():
        run("tar", "--numeric-owner", "-xf", kept, "-C", root)
    else:
        run("unshare", "--mount", "debootstrap", "--variant=minbase", release, root)
        run(*inside(root), "apt-get", "clean")
        kept.parent.mkdir(parents=True, exist_ok=True)
        run("tar", "-cf", f"{kept}.part", "-C", root, ".")
        os.rename(f"{kept}.part", kept)
    run("cp", "/etc/hosts", "/etc/resolv.conf", root / "etc")
    return root


def install(root, *packages):
    run(*inside(root), "apt-get", "update")
    run(*inside(root), "DEBIAN_FRONTEND=noninteractive", "apt-get", "install", "-y", "--no-install-recommends", *packages)


def order(net, where):
    run(*net, ROOT / "Tests/System/scripts/smoke", "http://127.0.0.1:8080")
    check(True, f"an order goes through {where}")
