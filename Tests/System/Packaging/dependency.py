#!/usr/bin/env python3
"""Builds and runs programs outside the checkout that depend on Apus as it is committed: by the line of docs/start/install.md, then by the source archive.

usage: Tests/System/Packaging/dependency.py [Channels] [Etcd] [Hosting]

The programs share a package, so that other people's modules are compiled once. What each needs is read from SwiftPM's plan, and
compared with what was compiled. Needs root; Etcd also needs `make package`, for a server.
"""

import json
import re
import shutil
import sys
import time

from support import ROOT, check, eventually, network, packed, run, running, succeeds, workplace

# Channels is first, to be built where nothing else was.
PROGRAMS = {
    "Channels": """import ApusChannels
        @main struct Program {
            static func main() async throws {
                let messages = Channel<String>()
                Task { try await messages.send("Hello, Ada!") }
                print(try await messages.receive() as Any)
            }
        }""",
    "Etcd": """import ApusEtcd
        import Foundation
        @main struct Program {
            static func main() async throws {
                try await EtcdClient.with(["http://127.0.0.1:2379"]) { client in
                    let response = try await client.range(.with { $0.key = Data("greeting".utf8) })
                    print(String(decoding: response.kvs[0].value, as: UTF8.self))
                }
            }
        }""",
    "Hosting": (ROOT / "Examples/Hello/Hello.swift").read_text(),
}
PRODUCTS = re.findall(r'"(\w+)"', re.findall(r"let publicModules\b[^\]]*", (ROOT / "Package.swift").read_text())[0])
TLS = "CNIOBoringSSL"


class Outsider:
    """A package with a program for each product; only those of PROGRAMS are ever built."""

    def __init__(self, folder):
        self.folder, self.products, self.needed = folder, folder / ".build/debug", set()
        for name in PRODUCTS:
            (folder / f"Sources/Use{name}").mkdir(parents=True)
            (folder / f"Sources/Use{name}/Program.swift").write_text(PROGRAMS.get(name, ""))
        (folder / "scripts").mkdir()
        shutil.copy(ROOT / "scripts/build", folder / "scripts")

    def depend(self, line):
        targets = ", ".join(
            f'.executableTarget(name: "Use{name}", dependencies: [.product(name: "Apus{name}", package: "apus")])'
            for name in PRODUCTS)
        (self.folder / "Package.swift").write_text(f"""// swift-tools-version: 6.2
            import PackageDescription
            let package = Package(name: "outsider", dependencies: [{line}], targets: [{targets}])""")
        run("swift", "package", "resolve", cwd=self.folder)
        fetched = sorted(path.name for path in self.folder.glob(".build/checkouts/*") if path.name != "apus")
        print(f"\n{line}\n       fetches {len(fetched)} other packages: {' '.join(fetched)}")

    def plan(self, name):
        """The module of each file that a product needs compiled."""
        lists = json.loads((self.products / "description.json").read_text())["writeCommands"]
        inputs = next(value for key, value in lists.items() if key.endswith(f"/Use{name}.product/Objects.LinkFileList"))["inputs"]
        modules = [re.search(r"/debug/(\w+)\.build/.*(?<!swiftmodule)\.o$", node["name"]) for node in inputs]
        return [found[1] for found in modules if found and found[1] != f"Use{name}"]

    def compiled(self, since=0):
        return {path.stem for path in self.products.glob("*.build")
                if not path.name.startswith("Use") and any(file.stat().st_mtime > since for file in path.rglob("*.o"))}

    def build(self, name):
        began = time.time()
        # scripts/build helps only the first time that it runs, which has to be the time with BoringSSL.
        run(*(["swift", "build"] if name == "Channels" else ["scripts/build"]), "--product", f"Use{name}", cwd=self.folder)
        modules = set(self.plan(name))
        self.needed |= modules
        print(f"       Apus{name} needs {len(modules)} modules: {' '.join(sorted(modules))}")
        more = sorted(self.compiled() - self.needed)
        check(not more, " ".join([f"{len(self.compiled(began))} were compiled now, in {time.time() - began:.0f} s, and no others", *more]))
        if name == "Channels":
            check(not any(re.search("SSL|TLS|Crypto", module) for module in modules), "none is a TLS library")
        return self.products / f"Use{name}"


def greeting(name, program, work, net):
    if name == "Hosting":
        curl = [*net, "curl", "-fsS", "http://127.0.0.1:8081/hello/Ada"]
        with running(*net, "env", "APUS_PORT=8081", program, cwd=work):
            eventually(lambda: succeeds(*curl), "the service")
            return run(*curl)
    if name == "Etcd":
        run("tar", "-xzf", packed(".tar.gz"), "--strip-components=1", "--wildcards", "*/bin/apus", cwd=work)
        with running(*net, work / "bin/apus", "server", cwd=work):
            eventually(lambda: succeeds(*net, work / "bin/apus", "ctl", "put", "greeting", "Hello, Ada!"), "the server")
            return run(*net, program, timeout=60)
    return run(program, timeout=60)


def main(names):
    with workplace() as work, network("dependency") as net:
        clone = work / "git/apus"
        run("git", "clone", ROOT, clone)
        run("git", "checkout", "-B", "main", cwd=clone)
        run("swift", "package", "archive-source", "--output", work / "apus.zip", cwd=clone)
        run("unzip", work / "apus.zip", "-d", work)
        printed = re.search(r'\.package\(url: "([^"]*)"[^)]*\)', (ROOT / "docs/start/install.md").read_text())
        outsider = Outsider(work / "outsider")
        for line in printed[0].replace(printed[1], clone.as_uri()), '.package(path: "../apus")':
            outsider.depend(line)
            for name in names:
                check("Hello, Ada!" in greeting(name, outsider.build(name), work, net), "the program works")
        print("\n| product | modules of Apus | of others | files | builds TLS |\n| --- | ---: | ---: | ---: | --- |")
        for name in PRODUCTS:
            files = outsider.plan(name)
            ours = sum(module.startswith("Apus") for module in set(files))
            print(f"| `Apus{name}` | {ours} | {len(set(files)) - ours} | {len(files):,} | {'yes' if TLS in files else 'no'} |")


if __name__ == "__main__":
    if set(sys.argv[1:]) - PROGRAMS.keys():
        sys.exit(__doc__)
    main([name for name in PROGRAMS if name in (sys.argv[1:] or PROGRAMS)])
