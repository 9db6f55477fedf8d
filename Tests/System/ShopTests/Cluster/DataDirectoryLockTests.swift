import ApusApp
import Foundation
import TestSupport
import Testing

@testable import shop

struct DataDirectoryLockTests {
    @Test func `an audit is rejected while any process runs`() async throws {
        let directory = try TemporaryDirectory()
        let tenancy = try await DataDirectory(.shop, at: directory.url).lock(instances: ["order-1"])
        let running = await #expect(throws: AppError.self) { try await AuditCopy(of: directory.url) }
        #expect(running?.description.contains("a shop is running on") == true)
        tenancy.release()
        let empty = await #expect(throws: AppError.self) { try await AuditCopy(of: directory.url) }
        #expect(empty?.description.contains("it has no user.db") == true)
    }
}
