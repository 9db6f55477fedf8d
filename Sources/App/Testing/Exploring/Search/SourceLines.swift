import ApusRuntime
import Foundation

/// Finds the lines of the application's own source code in backtraces.
enum SourceLines {
    static let executable: String = Bundle.main.executablePath ?? CommandLine.arguments[0]

    /// The directory of the platform's sources, whose lines say little about a bug in an application.
    private static let platform: String = #filePath.components(separatedBy: "App/Testing/Exploring/")[0]
    private static let thread: BlockingQueue = BlockingQueue("apus.explore.symbols")

    /// Returns `File.swift:12` for each offset into the executable that is application code, if it has debug information.
    static func find(_ offsets: Set<UInt64>) async -> [UInt64: String] {
        guard !offsets.isEmpty else { return [:] }
        let sorted: [UInt64] = offsets.sorted()
        let results: [String] = await thread.perform { symbolize(sorted) }.components(separatedBy: "\n\n")
        var found: [UInt64: String] = [:]
        for (offset, result) in zip(sorted, results) {
            // It has a function and a position for each inlined call. The trap of an overflow is one, without a line of its own.
            let lines: [Substring] = result.split(separator: "\n")
            found[offset] = stride(from: 1, to: lines.count, by: 2).compactMap { line(at: lines[$0]) }.first
        }
        return found
    }

    /// Returns `File.swift:12` for a position in the application.
    private static func line(at position: Substring) -> String? {
        let isForeign: Bool =
            position.hasPrefix(platform) && !position.hasPrefix(platform + "Programs/")
            || position.contains("/checkouts/")
        let parts: [Substring] = (position.split(separator: "/").last ?? "").split(separator: ":")
        guard !isForeign, parts.count >= 2, parts[0].hasSuffix(".swift"), parts[1] != "0" else { return nil }
        return "\(parts[0]):\(parts[1])"
    }

    /// Runs llvm-symbolizer, which comes with the Swift toolchain.
    private static func symbolize(_ offsets: [UInt64]) -> String {
        let (process, output) = (Process(), Pipe())
        process.executableURL = URL(filePath: "/usr/bin/env")
        process.arguments =
            ["DEBUGINFOD_URLS=", "llvm-symbolizer", "--inlines", "--no-demangle", "--obj=\(executable)"]
            + offsets.map { "0x" + String($0, radix: 16) }
        process.standardOutput = output
        process.standardError = FileHandle.nullDevice
        guard (try? process.run()) != nil else { return "" }
        defer { process.waitUntilExit() }
        return String(decoding: output.fileHandleForReading.readDataToEndOfFile(), as: UTF8.self)
    }
}
