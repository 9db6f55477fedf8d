import ApusApp
import ApusCoordination
import Foundation
import TestSupport
import Testing

struct DataDirectoryTests {
    private let layout = DataLayout(application: "app", schemas: [DatabaseSchema("order")])

    @Test func `processes share a directory, but no instance`() async throws {
        let directory = try TemporaryDirectory()
        let first = try await DataDirectory(layout, at: directory.url).lock(instances: ["order-1"])
        let second = try await DataDirectory(layout, at: directory.url).lock(instances: ["order-2", "user-1"])
        let error = await #expect(throws: AppError.self) {
            try await DataDirectory(layout, at: directory.url).lock(instances: ["cart-1", "user-1"])
        }
        #expect(error?.description.contains("user-1 is already running") == true)
        second.release()
        // The rejected process has released the locks that it had taken.
        let third = try await DataDirectory(layout, at: directory.url).lock(instances: ["cart-1", "user-1"])
        for tenancy in [first, third] { tenancy.release() }
    }

    @Test func `an application of one process and one of many exclude each other`() async throws {
        let directory = try TemporaryDirectory()
        let many = try await DataDirectory(layout, at: directory.url).lock(instances: ["order-1"])
        let rejection = #expect(throws: AppError.self) { try DataDirectory(layout, at: directory.url).openStore() }
        #expect(rejection?.description.contains("is using") == true)
        many.release()
        let store = try DataDirectory(layout, at: directory.url).openStore()
        let error = await #expect(throws: AppError.self) {
            try await DataDirectory(layout, at: directory.url).lock(instances: ["order-1"])
        }
        #expect(error?.description.contains("with its own registry") == true)
        await store.close()
    }
}
