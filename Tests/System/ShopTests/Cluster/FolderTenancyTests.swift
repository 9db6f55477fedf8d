import ApusApp
import ApusCoordination
import Foundation
import TestSupport
import Testing

@testable import shop

struct FolderTenancyTests {
    @Test func processesShareAFolderButNoInstance() async throws {
        let folder = try TemporaryDirectory()
        let first = try await DataDirectory(.shop, at: folder.url).lock(instances: ["order-1"])
        let second = try await DataDirectory(.shop, at: folder.url).lock(instances: ["order-2", "user-1"])
        let error = await #expect(throws: AppError.self) {
            try await DataDirectory(.shop, at: folder.url).lock(instances: ["cart-1", "user-1"])
        }
        #expect(error?.description.contains("user-1 is already running") == true)
        second.release()
        // What the refused one had taken, it has let go of.
        let third = try await DataDirectory(.shop, at: folder.url).lock(instances: ["cart-1", "user-1"])
        for tenancy in [first, third] { tenancy.release() }
    }

    @Test func aShopOfOneProcessAndOneOfManyKeepEachOtherOut() async throws {
        let folder = try TemporaryDirectory()
        let many = try await DataDirectory(.shop, at: folder.url).lock(instances: ["order-1"])
        let refused = #expect(throws: AppError.self) { try DataDirectory(.shop, at: folder.url).openStore() }
        #expect(refused?.description.contains("another shop is using") == true)
        many.release()
        let store = try DataDirectory(.shop, at: folder.url).openStore()
        let error = await #expect(throws: AppError.self) {
            try await DataDirectory(.shop, at: folder.url).lock(instances: ["order-1"])
        }
        #expect(error?.description.contains("with its own registry") == true)
        await store.close()
    }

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
