/// Marks a step, a job or the handler of an event that may have run before, perhaps in a process that has crashed.
///
/// A call that such work makes may repeat one whose outcome this process has never seen.
package enum RepeatedWork {
    @TaskLocal package static var isCurrent: Bool = false

    /// Runs `body`, and marks it if `isRepeated`. A first run binds nothing, which would cost it an allocation.
    package static func run<Value>(if isRepeated: Bool, _ body: () async throws -> Value) async rethrows -> Value {
        guard isRepeated else { return try await body() }
        return try await $isCurrent.withValue(true) { try await body() }
    }
}
