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
        // Each answer has the name of the function in one line, and the position in the next.
        let lines: [Substring] = await thread.perform { symbolize(sorted) }.split(separator: "\n")
        var found: [UInt64: String] = [:]
        for (offset, position) in zip(sorted, lines.indices.filter { $0 % 2 == 1 }.map { lines[$0] }) {
            let isForeign: Bool =
                position.hasPrefix(platform) && !position.hasPrefix(platform + "Apps/")
                || position.contains("/checkouts/")
            let parts: [Substring] = (position.split(separator: "/").last ?? "").split(separator: ":")
            guard !isForeign, parts.count >= 2, parts[0].hasSuffix(".swift"), parts[1] != "0" else { continue }
            found[offset] = "\(parts[0]):\(parts[1])"
        }
        return found
    }

    /// Runs llvm-symbolizer, which comes with the Swift toolchain.
    private static func symbolize(_ offsets: [UInt64]) -> String {
        let (process, output) = (Process(), Pipe())
        process.executableURL = URL(filePath: "/usr/bin/env")
        process.arguments =
            ["DEBUGINFOD_URLS=", "llvm-symbolizer", "--no-inlines", "--no-demangle", "--obj=\(executable)"]
            + offsets.map { "0x" + String($0, radix: 16) }
        process.standardOutput = output
        process.standardError = FileHandle.nullDevice
        guard (try? process.run()) != nil else { return "" }
        defer { process.waitUntilExit() }
        return String(decoding: output.fileHandleForReading.readDataToEndOfFile(), as: UTF8.self)
    }
}
