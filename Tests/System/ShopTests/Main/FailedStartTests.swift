import ApusApp
import Foundation
import TestSupport
import Testing

@testable import shop

struct FailedStartTests {
    /// The runtime opens `messages`, and the mail service opens `mail` afterwards.
    @Test(arguments: ["messages", "mail"])
    func `a start that fails releases the data directory`(blocked: String) async throws {
        let folder = try TemporaryDirectory()
        let settings = ShopStart(data: folder.url, variables: ["SHOP_ONLY": "inventory,mail"])
        let logger = Logger(label: "test")
        try Data().write(to: folder.url.appending(path: blocked))
        await #expect(throws: AppError.self) { try await settings.process(logger: logger) }
        try FileManager.default.removeItem(atPath: folder.file(blocked))
        try await settings.process(logger: logger).runtime.close()
        withExtendedLifetime(folder) {}
    }
}
