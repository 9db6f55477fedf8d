import Foundation
import TestSupport
import Testing

@testable import ApusDeployment

@Suite struct ControlAddressTests {
    @Test(arguments: 103...108)
    func `a socket path around the length limit has an address`(bytes: Int) async throws {
        let parent = try TemporaryDirectory()
        defer { withExtendedLifetime(parent) {} }
        let missing = bytes - ControlConnection.path(in: parent.path + "/").utf8.count
        let folder = parent.path + "/" + String(repeating: "a", count: max(1, missing))
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
        await #expect(throws: Never.self) { try await ControlConnection.withAddress(in: folder) { _ in } }
    }
}
