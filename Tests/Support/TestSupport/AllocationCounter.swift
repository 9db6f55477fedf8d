import Foundation

/// Counts the allocations of another process, with the allocator of the benchmarks.
///
/// It needs a C compiler, so a test that uses it has the tag `system`.
public struct AllocationCounter: Sendable {
    private let directory: TemporaryDirectory

    /// Compiles the allocator.
    public init() async throws {
        directory = try TemporaryDirectory()
        let source: String = ForeignProgram.repository.appending(path: "Benchmarks/Support/Allocations").path
        let words: [String] = ["cc", "-O2", "-shared", "-fPIC", "-I\(source)/include", "\(source)/allocations.c"]
        try await ForeignProgram(words + ["-o", libraryPath]).run()
        try Data(count: MemoryLayout<UInt64>.size).write(to: URL(filePath: countPath))
    }

    /// The environment variables that preload the allocator. All processes that have them add to one count.
    public var variables: [String: String] { ["LD_PRELOAD": libraryPath, "ALLOCATIONS_FILE": countPath] }

    /// Returns the number of allocations so far.
    public func count() throws -> Int {
        let bytes: Data = try Data(contentsOf: URL(filePath: countPath))
        return Int(bytes.withUnsafeBytes { $0.loadUnaligned(as: UInt64.self) })
    }

    private var libraryPath: String { directory.file("allocations.so") }
    private var countPath: String { directory.file("count") }
}
