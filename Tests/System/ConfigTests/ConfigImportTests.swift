import ApusConfig
import ApusCoordination
import ApusText
import Foundation
import TestSupport
import Testing

@Suite struct ConfigImportTests {
    let bench: ConfigBench
    let folder: TemporaryDirectory

    init() async throws { (bench, folder) = try await (ConfigBench(), TemporaryDirectory()) }

    private func write(_ name: String, _ text: String, _ encoding: String.Encoding = .utf8) throws {
        let url = folder.url.appending(path: name)
        try FileManager.default.createDirectory(at: url.deletingLastPathComponent(), withIntermediateDirectories: true)
        try text.data(using: encoding)?.write(to: url)
    }

    @Test func `a directory of mixed files is imported, and its export imports unchanged`() async throws {
        try write("in/order-service.yml", "\u{FEFF}name: Zoë\r\n")
        try write("in/order-service-prod.properties", "name\t= Zoë")
        try write("in/cart/eu/db.JSON", "{\n\t\"name\": \"Zoë\"}", .utf16)
        try write("in/cart/application-blue.yaml", "\u{FEFF}name: Zoë", .utf16BigEndian)
        for name in [".git/a.yml", "cart/a.yml~"] { try write("in/\(name)", "{") }
        let paths = try await ConfigImport(folder: folder.file("in")).run(as: bench.admin).compactMap(\.path)
        #expect(
            paths.map(\.description) == [
                "default/cart/blue/application.yaml", "default/cart/eu/db.JSON",
                "default/order-service/prod/application.properties", "default/order-service/default/application.yml",
            ])
        for path in paths { #expect(try bench.admin.file(path)?.items == [ConfigItem(key: "name", value: "Zoë")]) }
        try await bench.admin.publish("x", to: ConfigPath(ConfigScope(application: ".."), "../ü %41"))
        try await bench.admin.publish("a: 1", to: .yaml, secret: true)
        #expect(try bench.admin.export(namespace: "default", to: folder.file("out")).count == 5)
        let again = try await ConfigImport(folder: folder.file("out")).run(as: bench.admin)
        #expect(again.map(\.state) == Array(repeating: .unchanged, count: 5))
    }

    @Test func `an item wins over an imported file, and an empty file wipes nothing`() async throws {
        try write("order.yml", "limit: 2")
        _ = try await ConfigImport(folder: folder.path).run(as: bench.admin)
        try await bench.admin.set("limit", to: "3", in: .properties)
        #expect(try bench.admin.settings(of: .order).map(\.value) == ["3"])
        try write("order.yml", "")
        #expect(
            await configError { try await ConfigImport(folder: folder.path).run(as: bench.admin) }?.code == .invalid)
    }

    @Test func `a binary file survives an export and a rollback, and omissions are reported`() async throws {
        let keystore = (0...255).map(UInt8.init)
        try write("in/order.properties", "name=Zoë\nname=Zoé")
        try write("in/picture.png", String(repeating: "x", count: ConfigFormat.maximumBytes + 1))
        try Data(keystore).write(to: folder.url.appending(path: "in/keystore.p12"))
        let outcomes = try await ConfigImport(folder: folder.file("in")).run(as: bench.admin)
        #expect(outcomes.map(\.state) == [.new, .new, .skipped])
        #expect(outcomes.map { $0.warning?.prefix(12) } == [nil, nil, "the file has"])
        let path = try #require(outcomes[0].path)
        try Data(keystore.reversed()).write(to: folder.url.appending(path: "in/keystore.p12"))
        #expect(try await ConfigImport(folder: folder.file("in")).run(as: bench.admin)[0].state == .changed)
        #expect(try await bench.admin.diff(path, from: 1, to: 2).map(\.key) == ["binary content"])
        try await bench.admin.rollback(path, to: 1)
        _ = try bench.admin.export(namespace: "default", to: folder.file("out"))
        #expect(
            try Array(Data(contentsOf: folder.url.appending(path: "out/application/default/keystore.p12"))) == keystore)
        try await bench.admin.set("name", to: nil, in: .properties)
        #expect(try bench.admin.settings(of: .order) == [])
    }

    @Test func `files in another encoding are imported only once it is named`() async throws {
        try write("order.properties", "name=Hřeben\r\n", .windowsCP1250)
        try write("order.yml", "\u{FEFF}town: Plzeň")
        var job = ConfigImport(folder: folder.path)
        let message = await configError { try await job.run(as: bench.admin) }?.message ?? ""
        #expect(message.contains("order.properties: line 1 has the byte 0xF8"))
        #expect(message.contains("save the text as UTF-8, or name its encoding with --encoding"))

        job.encoding = try .named("windows-1250")
        _ = try await job.run(as: bench.admin)
        #expect(try Set(bench.admin.settings(of: .order).map(\.value)) == ["Hřeben", "Plzeň"])

        try write("order.yml", "town: Plzeň")
        let mixed = await configError { try await job.run(as: bench.admin) }?.message ?? ""
        #expect(mixed.contains("order.yml: the text is UTF-8, not Windows-1250"))
    }

    @Test func `every bad file is named, and nothing is imported`() async throws {
        try write("a.yml", "a: 1")
        try write("b.properties", "a=1\n=2")
        try write("c.yml", "name: Zoë", .isoLatin1)
        try write("d.properties", "a=1", .utf16LittleEndian)
        let message =
            await configError { try await ConfigImport(folder: folder.path).run(as: bench.admin) }?.message ?? ""
        #expect(
            message.contains("b.properties: line 2: the key is empty")
                && message.contains("c.yml: line 1 has the byte 0xEB"))
        #expect(message.contains("d.properties: line 1 has a NUL byte"))
        #expect(try await bench.everythingStored().isEmpty)
    }
}
