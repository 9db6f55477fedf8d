import ApusApp
import Foundation
import TestSupport
import Testing

@testable import shop

struct FailedStartTests {
    /// The runtime opens `messages`, and the mail service opens `mail` afterwards.
    @Test(arguments: ["messages", "mail"])
    func `a start that fails releases the data directory`(blocked: String) async throws {
        let directory = try TemporaryDirectory()
        let settings = ShopStart(data: directory.url, variables: ["APUS_COMPONENTS": "user,mail"])
        let logger = Logger(label: "test")
        try Data().write(to: directory.url.appending(path: blocked))
        await #expect(throws: AppError.self) { try await settings.process(logger: logger) }
        try FileManager.default.removeItem(atPath: directory.file(blocked))
        try await settings.process(logger: logger).runtime.close()
        withExtendedLifetime(directory) {}
    }
}
