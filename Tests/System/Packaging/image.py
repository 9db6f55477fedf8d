#!/usr/bin/env python3
"""Builds the Dockerfile with buildah, and runs the image and compose.yaml without a container engine. Needs root.

usage: Tests/System/Packaging/image.py [--compile]

The base image is made by debootstrap. The programs are those of dist/; with --compile, the Dockerfile compiles them, with this
machine's Swift.
"""

import contextlib
import json
import shlex
import shutil
import sys
from pathlib import Path

import yaml

from support import PATH, ROOT, check, debian, eventually, inside, install, network, order, run, running, succeeds, workplace

MAX_MEGABYTES = 150


class Image:
    def __init__(self, work, compiles):
        self.work, self.buildah = work, ["buildah", "--root", work / "storage", "--runroot", work / "state"]
        base = debian(work / "base")
        # What Debian's slim images leave out.
        run("sh", "-c", "rm -rf usr/share/doc/* usr/share/info/* usr/share/locale/* usr/share/man/*/* var/lib/apt/lists/*", cwd=base)
        self.adopt(base, "base")
        flags = self.swift(base) if compiles else ["--build-arg=ARCHIVE=dist"]
        run(*self.buildah, "bud", "--format=docker", "--isolation=chroot", "--pull-never", "--tag=apus",
            "--build-arg=BASE_IMAGE=localhost/base", *flags, ROOT)
        self.config = json.loads(run(*self.buildah, "inspect", "--type=image", "apus"))["Docker"]["config"]
        self.root = run(*self.buildah, "mount", run(*self.buildah, "from", "--pull-never", "apus"))

    def adopt(self, folder, name, path=PATH):
        container = run(*self.buildah, "from", "scratch")
        run("cp", "-aT", folder, run(*self.buildah, "mount", container))
        run(*self.buildah, "config", "--env", path, container)
        run(*self.buildah, "commit", "--format=docker", "--rm", container, name)

    def swift(self, base):
        """Makes an image for this machine's toolchain and git's local mirrors, and returns the flags that mount them."""
        toolchain = Path(json.loads(run("swiftc", "-print-target-info"))["paths"]["runtimeResourcePath"]).parents[1]
        install(base, "ca-certificates", "g++", "git", "libcurl4", "libedit2", "libncurses6", "libxml2", "tzdata")
        folders = {f"{toolchain}:/opt/swift/usr"}
        for setting in run("git", "config", "--list").split("\n"):
            if setting.startswith("url./"):
                run(*inside(base), "git", "config", "--system", "--add", *setting.split("=", 1))
                folders.add("{0}:{0}".format(setting.removeprefix("url.").partition(".insteadof")[0]))
        self.adopt(base, "swift", f"{PATH}:/opt/swift/usr/bin")
        # buildah 1.28 skips a stage that only the default of an ARG names.
        return ["--build-arg=ARCHIVE=source", "--build-arg=SWIFT_IMAGE=localhost/swift",
                *(f"--volume={folder}:ro" for folder in folders)]

    def megabytes(self):
        run(*self.buildah, "push", "--compression-format=gzip", "apus", f"oci:{self.work}/pushed")
        return sum(blob.stat().st_size for blob in self.work.glob("pushed/blobs/*/*")) / 1e6

    def container(self, name, service, mounts=()):
        """The words that run a command as the image's user, on a read-only root, with new volumes filled as an engine does."""
        volumes = {target: f"unnamed-{name}" for target in self.config["Volumes"]}
        volumes.update(volume.split(":")[1::-1] for volume in service.get("volumes", []))
        for target, volume in volumes.items():
            folder = self.work / f"volume-{volume}"
            if not folder.exists():
                run("cp", "-a", self.root + target, folder)
            mounts = [*mounts, (folder, target)]
        variables = self.config["Env"] + [f"{key}={value}" for key, value in service.get("environment", {}).items()]
        return inside(self.root, self.config["User"], variables, read_only=True, mounts=[*mounts, ("/dev", "/dev")])


def alone(image):
    with network("image") as net:
        there, health = net + image.container("alone", {}), image.config["Healthcheck"]["Test"][1:]
        check(run(*there, "id", "-u") == "65532" and not image.config["Entrypoint"], "its user is 65532, and it runs any command")
        check(not succeeds(*there, "touch", "/tmp/file"), "its root is read-only")
        check(not succeeds(*there, *health), "its health check fails before it starts")
        with running(*there, *image.config["Cmd"]) as process:
            eventually(lambda: succeeds(*there, *health), "the health check passing")
            order(net, "the healthy image")
        check(process.returncode == 0, "SIGTERM stops it with status 0")


def bridge(stack, names, hosts):
    """A network namespace for each name, all on one bridge and in the file `hosts`."""
    hub, nets, lines = stack.enter_context(network("bridge")), {}, ["127.0.0.1 localhost\n"]
    run(*hub, "ip", "link", "add", "hub", "up", "type", "bridge")
    for number, name in enumerate(names, 2):
        net = nets[name] = stack.enter_context(network(name))
        run(*hub, *f"ip link add port{number} up master hub type veth peer name eth0 netns {net[-1]}".split())
        run(*net, "sh", "-ec", f"ip address add 10.23.0.{number}/24 dev eth0; ip link set eth0 up")
        lines.append(f"10.23.0.{number} {name}\n")
    hosts.write_text("".join(lines))
    return nets


def postgres(folder, environment):
    """The words that start this machine's PostgreSQL, set up as its image would be."""
    programs, user = max(Path("/usr/lib/postgresql").glob("*/bin")), environment["POSTGRES_USER"]
    folder.mkdir()
    shutil.chown(folder, "postgres")
    (folder / "password").write_text(environment["POSTGRES_PASSWORD"])
    return ["setpriv", "--reuid=postgres", "sh", "-ec", f"""cd {folder}
        {programs}/initdb --no-sync --encoding=UTF8 --username={user} --pwfile=password data
        echo 'host all all all scram-sha-256' >>data/pg_hba.conf
        echo 'create database {user}' | {programs}/postgres --single -D data postgres
        exec {programs}/postgres -D data -h '*' -k ''"""]


def composed(image):
    compose = ["docker", "compose"] if succeeds("docker", "compose", "version") else ["docker-compose"]
    run("env", "POSTGRES_PASSWORD=secret", *compose, "--file", ROOT / "compose.yaml", "config")
    check(True, f"`{' '.join(compose)} config` accepts compose.yaml")
    text = (ROOT / "compose.yaml").read_text().replace("${POSTGRES_PASSWORD:?put one into .env}", "secret")
    services, hosts, unproven = yaml.safe_load(text)["services"], image.work / "hosts", {}

    def wait_for(names):
        for name in sorted(unproven.keys() & names):
            probe = unproven.pop(name)
            eventually(lambda: succeeds(*probe), f"{name} being healthy")

    with contextlib.ExitStack() as stack:
        nets = bridge(stack, services, hosts)
        for name, service in services.items():
            wait_for(service.get("depends_on", ()))
            if service["image"] == "apus":
                there = nets[name] + image.container(name, service, [(hosts, "/etc/hosts")])
                command = shlex.split(service.get("command", "")) or image.config["Cmd"]
            else:
                there, command = nets[name], postgres(image.work / name, service["environment"])
            stack.enter_context(running(*there, *command))
            unproven[name] = there + service.get("healthcheck", {}).get("test", image.config["Healthcheck"]["Test"])[1:]
        wait_for(services)
        check(True, f"its {len(services)} containers are healthy")
        for name in "gateway-1", "gateway-2":
            order(nets[name], name)


def main(compiles):
    with workplace() as work:
        try:
            image = Image(work, compiles)
            alone(image)
            composed(image)
            size = image.megabytes()
            check(size < MAX_MEGABYTES, f"the image has {size:.0f} MB compressed, of at most {MAX_MEGABYTES}")
        finally:
            for mount in [*work.glob("storage/overlay/*/merged"), work / "storage/overlay"]:
                succeeds("umount", mount)


if __name__ == "__main__":
    sys.exit(main(len(sys.argv) > 1) if sys.argv[1:] in ([], ["--compile"]) else __doc__)
