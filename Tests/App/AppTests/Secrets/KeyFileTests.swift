import Foundation
import TestSupport
import Testing

@testable import ApusApp

struct KeyFileTests {
    private let layout = DataLayout(application: "app", schemas: [DatabaseSchema("order")])

    @Test func `instances that start together make one key, which only its owner may read`() async throws {
        let directory = try TemporaryDirectory()
        let file = KeyFile(layout.schemas[0], of: layout, in: directory.url)
        let keys = try await withThrowingTaskGroup(of: [UInt8].self) { group in
            for _ in 0..<16 { group.addTask { try file.readOrCreate() } }
            return try await group.reduce(into: Set<[UInt8]>()) { $0.insert($1) }
        }
        #expect(try keys == [file.readOrCreate()])
        let attributes = try FileManager.default.attributesOfItem(atPath: file.path)
        #expect((attributes[.posixPermissions] as? NSNumber)?.intValue == 0o600)
        #expect(try FileManager.default.contentsOfDirectory(atPath: directory.path) == ["order.key"])
    }

    @Test func `a damaged key is rejected`() throws {
        let directory = try TemporaryDirectory()
        try Data([1, 2, 3]).write(to: directory.url.appending(path: "order.key"))
        #expect(throws: AppError.self) {
            try KeyFile(layout.schemas[0], of: layout, in: directory.url).readOrCreate()
        }
    }
}
