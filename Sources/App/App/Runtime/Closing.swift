/// Runs `body`, and then `close` even if `body` has thrown, because a `defer` cannot wait.
package func closing<Value>(_ close: () async -> Void, after body: () async throws -> Value) async throws -> Value {
    let result: Result<Value, any Error>
    do { result = .success(try await body()) } catch { result = .failure(error) }
    await close()
    return try result.get()
}
