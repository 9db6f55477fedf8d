import ApusRuntime

// The released API has this name in this module.
@available(*, deprecated, renamed: "runUntilShutdown")
package func ending(_ body: @Sendable @escaping () async throws -> Void) async throws {
    try await runUntilShutdown(body)
}
