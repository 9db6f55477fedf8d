import ApusCoordination
import Foundation
import TestSupport
import Testing

@testable import shop

struct FolderTenancyTests {
    @Test func processesShareAFolderButNoInstance() async throws {
        let folder = try TemporaryDirectory()
        let first = try await FolderTenancy(folder.url, instances: ["order-1"])
        let second = try await FolderTenancy(folder.url, instances: ["order-2", "user-1"])
        let error = await #expect(throws: StartFailure.self) {
            try await FolderTenancy(folder.url, instances: ["cart-1", "user-1"])
        }
        #expect(error?.description.contains("user-1 is already running") == true)
        second.end()
        // What the refused one had taken, it has let go of.
        let third = try await FolderTenancy(folder.url, instances: ["cart-1", "user-1"])
        for tenancy in [first, third] { tenancy.end() }
    }

    @Test func aShopOfOneProcessAndOneOfManyKeepEachOtherOut() async throws {
        let folder = try TemporaryDirectory()
        let many = try await FolderTenancy(folder.url, instances: ["order-1"])
        let refused = #expect(throws: StartFailure.self) { try ShopFolder.openStore(folder.url) }
        #expect(refused?.description.contains("another shop is using") == true)
        many.end()
        let store = try ShopFolder.openStore(folder.url)
        let error = await #expect(throws: StartFailure.self) {
            try await FolderTenancy(folder.url, instances: ["order-1"])
        }
        #expect(error?.description.contains("with its own registry") == true)
        await store.close()
    }

    @Test func anAuditIsRefusedWhileAnyProcessRuns() async throws {
        let folder = try TemporaryDirectory()
        let tenancy = try await FolderTenancy(folder.url, instances: ["order-1"])
        let running = await #expect(throws: DataFailure.self) { try await AuditCopy(of: folder.url) }
        #expect(running?.description.contains("a shop is running on") == true)
        tenancy.end()
        let empty = await #expect(throws: DataFailure.self) { try await AuditCopy(of: folder.url) }
        #expect(empty?.description.contains("it has no user.db") == true)
    }
}
