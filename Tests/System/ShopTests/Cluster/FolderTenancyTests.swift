import ApusApp
import Foundation
import TestSupport
import Testing

@testable import shop

struct FolderTenancyTests {
    @Test func anAuditIsRefusedWhileAnyProcessRuns() async throws {
        let folder = try TemporaryDirectory()
        let tenancy = try await DataDirectory(.shop, at: folder.url).lock(instances: ["order-1"])
        let running = await #expect(throws: AppError.self) { try await AuditCopy(of: folder.url) }
        #expect(running?.description.contains("a shop is running on") == true)
        tenancy.release()
        let empty = await #expect(throws: AppError.self) { try await AuditCopy(of: folder.url) }
        #expect(empty?.description.contains("it has no user.db") == true)
    }
}
