import ApusStorage
import DiskSimulation
import Foundation
import TestSupport
import Testing

@Suite struct InstallationTests {
    private static let parts: [Installation.Part] = [.directory("mail"), .constant("key"), .file("state"), .log("log")]

    private func install(in directory: TemporaryDirectory) throws -> Installation {
        let installation = Installation(directory: directory.path, advice: "restore it")
        try FileManager.default.createDirectory(atPath: directory.file("mail"), withIntermediateDirectories: true)
        for name in ["key", "state", "log"] {
            try Data(DiskFrame.encodeHead([1])).write(to: directory.url.appending(path: name))
        }
        try installation.check(Self.parts)
        try installation.record(Self.parts)
        return installation
    }

    @Test(arguments: ["mail", "key", "state", "log", "installation"])
    func `a missing part is rejected until its loss is accepted, once`(name: String) throws {
        let directory = try TemporaryDirectory()
        let installation = try install(in: directory)
        try FileManager.default.removeItem(atPath: directory.file(name))
        let error = #expect(throws: InstallationError.self) { try installation.checkAll() }
        #expect(error?.description.hasPrefix("\(installation.folder.file(name)) is missing: restore it; or") == true)
        try Data().write(to: directory.url.appending(path: "\(name).afresh"))
        #expect(throws: InstallationError.self) { try installation.verify() }
        try installation.check(Self.parts)
        try installation.record(Self.parts)
        #expect(!installation.folder.has("\(name).afresh"))
        try installation.verify()
    }

    @Test(arguments: ["mail", "key", "log", "installation"])
    func `a part of another installation is rejected`(name: String) throws {
        let (own, other) = (try TemporaryDirectory(), try TemporaryDirectory())
        let installation = try install(in: own)
        _ = try install(in: other)
        try FileManager.default.removeItem(atPath: own.file(name))
        try FileManager.default.moveItem(atPath: other.file(name), toPath: own.file(name))
        #expect(#expect(throws: InstallationError.self) { try installation.checkAll() }?.part == name)
    }

    @Test func `a generation is never lowered, and files become private`() throws {
        let directory = try TemporaryDirectory()
        let installation = try install(in: directory)
        func database(_ generation: UInt64) -> [Installation.Part] {
            [.inspected("db", mark: Installation.Mark(identity: "a", generation: generation))]
        }
        for generation: UInt64 in [5, 3] { try installation.record(database(generation)) }
        try installation.check(database(5))
        #expect(throws: InstallationError.self) { try installation.check(database(4)) }
        #expect(
            try FileManager.default.attributesOfItem(atPath: directory.file("key"))[.posixPermissions] as? Int == 0o600)
    }

    @Test(arguments: 1...10)
    func `a power cut during the first start leaves a directory that starts`(operations: Int) throws {
        let (before, after) = (try TemporaryDirectory(), try TemporaryDirectory())
        let power = try SimulatedDisk(folder: before.path, seed: UInt64(operations), operations: operations)
        try? Installation(directory: before.path, advice: "", disk: power.disk).replace("key", with: [1])
        try power.recover(to: after.path)
        try Installation(directory: after.path, advice: "").checkAll()
    }
}
