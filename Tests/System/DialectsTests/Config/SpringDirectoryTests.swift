import ApusConfig
import ApusCoordination
import ApusRPC
import Foundation
import TestSupport
import Testing

@testable import ApusDialects

/// Requests an imported repository as a client of Spring Cloud Config would.
struct SpringDirectoryTests {
    private func serve(_ files: [String: [UInt8]], _ body: (DialectBench) async throws -> Void) async throws {
        let directory = try TemporaryDirectory()
        for (name, bytes) in files {
            let url = directory.url.appending(path: name)
            try FileManager.default.createDirectory(
                at: url.deletingLastPathComponent(), withIntermediateDirectories: true)
            try Data(bytes).write(to: url)
        }
        try await DialectBench.run { bench in
            _ = try await ConfigImport(folder: directory.path).run(as: bench.admin)
            try await body(bench)
        }
    }

    /// Returns files that each set `from` to their own name.
    private func marked(_ names: String...) -> [String: [UInt8]] {
        Dictionary(uniqueKeysWithValues: names.map { ($0, Array("from: \($0)".utf8)) })
    }

    private func origins(_ bench: DialectBench, _ target: String) async throws -> [String] {
        try await bench.json("/spring/" + target)["propertySources"].elements.compactMap {
            $0["source"]["from"].stringValue
        }
    }

    @Test func `a hyphenated name is a profile or an application, as the request says`() async throws {
        let files = marked(
            "application.yml", "application-mysql.yml", "application-default.yml", "kiosk.yml", "kiosk.properties",
            "kiosk-mysql.yml", "kiosk-mysql-prod.yml", "kiosk-prod.yml", "kiosk-default.yml", "api/application.yml",
            "api/api.yml", "api/api-mysql.yml")
        let base = ["kiosk.properties", "kiosk.yml", "application.yml"]
        try await serve(files) { bench async throws in
            for (target, expected) in [
                ("kiosk/mysql", ["kiosk-mysql.yml", "application-mysql.yml"] + base),
                ("kiosk/mysql,prod", ["kiosk-prod.yml", "kiosk-mysql.yml", "application-mysql.yml"] + base),
                ("kiosk/mysql-prod/main", ["kiosk-mysql-prod.yml"] + base),
                ("kiosk/default", ["kiosk-default.yml", "application-default.yml"] + base), ("kiosk/other", base),
                ("kiosk-mysql/prod", ["kiosk-mysql-prod.yml", "kiosk-mysql.yml", "application.yml"]),
                ("kiosk-prod/other", ["kiosk-prod.yml", "application.yml"]),
                ("api/other", ["api/api.yml", "api/application.yml", "application.yml"]),
                (
                    "api/mysql",
                    [
                        "api/api-mysql.yml", "application-mysql.yml", "api/api.yml", "api/application.yml",
                        "application.yml",
                    ]
                ),
            ] {
                #expect(try await origins(bench, target) == expected, "\(target)")
            }
        }
    }

    @Test func `groups and included profiles are activated, except for the default profile`() async throws {
        var files = marked("kiosk-db.yml", "kiosk-live.yml", "kiosk-audit.yml")
        files["kiosk.yml"] = Array("spring.profiles: {include: audit, group: {live: [db, live]}}".utf8)
        files["wide.properties"] = Array(("spring.profiles.include=" + (0..<40).map { "p\($0)," }.joined()).utf8)
        try await serve(files) { bench async throws in
            #expect(try await origins(bench, "kiosk/live") == ["kiosk-audit.yml", "kiosk-db.yml", "kiosk-live.yml"])
            #expect(try await origins(bench, "kiosk/default") == [])
            #expect(try await bench.send("GET", "/spring/wide/a").status == 422)
        }
    }

    @Test func `any file is served by its path, in the variant of the first profile that has one`() async throws {
        let files = marked(
            "log.xml", "log-dev.xml", "log-eu.xml", "motd", "motd-dev", "application.yml", "kiosk.yml", "kiosk-dev.yml",
            "nginx/site.conf", "nginx/site-dev.conf", "a/b/c/d.txt", "rules/limits-prod.yml")
        try await serve(files) { bench async throws in
            for (target, expected) in [
                ("dev/main/log.xml", "log-dev.xml"), ("prod/main/log.xml", "log.xml"),
                ("eu,dev/main/log.xml", "log-eu.xml"),
                ("dev/log.xml?useDefaultLabel", "log-dev.xml"), ("prod/main/log-dev.xml", "log-dev.xml"),
                ("dev/main/motd", "motd-dev"), ("dev/main/kiosk.yml", "kiosk-dev.yml"),
                ("dev/main/application.yml", "application.yml"), ("dev/main/nginx/site.conf", "nginx/site-dev.conf"),
                ("eu/nginx(_)site.conf?useDefaultLabel", "nginx/site.conf"), ("dev/main/a/b/c/d.txt", "a/b/c/d.txt"),
                ("prod/main/rules/limits.yml", "rules/limits-prod.yml"),
            ] {
                #expect(
                    try await bench.send("GET", "/spring/kiosk/" + target).bodyText == "from: \(expected)", "\(target)")
            }
            #expect(try await bench.send("GET", "/spring/kiosk/dev/main/none.xml").status == 404)
        }
    }

    @Test func `a binary file keeps its bytes, and no other API serves it as empty text`() async throws {
        let keystore = [0xFE, 0xED] + Array("${port}".utf8) + (0...255).map(UInt8.init)
        let files: [String: [UInt8]] = [
            "keystore.jks": keystore, "font.bin": [0, 1, 0, 0x41], "kiosk.yml": Array("port: 80".utf8),
            "gbk.txt": [0xB6, 0xCB] + Array("${port}".utf8),
        ]
        try await serve(files) { bench async throws in
            for (name, bytes) in files {
                let response = try await bench.send(
                    "GET", "/spring/kiosk/dev/main/\(name)", headers: ["Accept": "application/octet-stream"])
                #expect(response.body == bytes && response.header("Content-Type") == "application/octet-stream")
            }
            #expect(try await bench.send("GET", "/spring/kiosk/dev/main/keystore.jks").body == keystore)
            #expect(try await bench.send("GET", "/spring/kiosk/dev/main/gbk.txt").body == [0xB6, 0xCB, 0x38, 0x30])
            #expect(try await bench.send("GET", "/apus/config/default/application/default/keystore.jks").status == 422)
        }
    }

    @Test func `an unknown label is 404 on every route, and of several labels the last wins`() async throws {
        try await serve(marked("kiosk.yml", "log.xml")) { bench async throws in
            for target in ["kiosk/dev/v2", "v2/kiosk-dev.yml", "kiosk/dev/v2/log.xml", "kiosk/dev/main,v2"] {
                #expect(try await bench.send("GET", "/spring/" + target).status == 404, "\(target)")
            }
            try await bench.publish("v2/kiosk/default/application.yml", "from: v2")
            #expect(try await origins(bench, "kiosk/dev/main,v2") == ["v2", "kiosk.yml"])
            #expect(try await origins(bench, "nobody/dev/v2") == [])
            #expect(try await bench.send("GET", "/spring/kiosk/dev/v2,v2,v2,v2,v2").status == 400)
        }
    }
}
