import ApusText
import Foundation

/// Copies the log file of a process to the terminal.
struct DevLog: Sendable {
    private static let interval: Duration = .milliseconds(100)
    /// Longer lines are split.
    private static let maxLineBytes: Int = 1 << 16

    let instance: String
    let path: String

    /// Prints lines as they are appended. After a cancellation, it prints the rest of the file and returns.
    func follow() async {
        var file: FileHandle?
        defer { try? file?.close() }
        var line: [UInt8] = []
        var isLastPass = false
        while !isLastPass {
            isLastPass = (try? await Task.sleep(for: Self.interval)) == nil
            file = file ?? FileHandle(forReadingAtPath: path)
            while let chunk = try? file?.read(upToCount: Self.maxLineBytes), !chunk.isEmpty {
                for byte in chunk {
                    if byte != UInt8(ascii: "\n") { line.append(byte) }
                    if byte == UInt8(ascii: "\n") || line.count == Self.maxLineBytes { flush(&line) }
                }
            }
        }
        if !line.isEmpty { flush(&line) }
    }

    /// Returns a JSON log record as `level: message key=value`, and any other line unchanged.
    static func readable(_ line: [UInt8]) -> String {
        guard let record = try? JSONSerialization.jsonObject(with: Data(line)) as? [String: Any],
            let level = record["level"] as? String, let message = record["message"] as? String
        else { return String(decoding: line, as: UTF8.self) }
        var fields = record["metadata"] as? [String: Any] ?? [:]
        for key in ["error", "trace_id"] { fields[key] = record[key] ?? fields[key] }
        let words = ["\(level):", message] + fields.map { "\($0)=\($1)" }.sorted()
        // Logged input must not control the terminal.
        return words.joined(separator: " ").unicodeScalars.map {
            $0.properties.generalCategory == .control ? $0.escaped(asASCII: true) : String($0)
        }.joined()
    }

    private func flush(_ line: inout [UInt8]) {
        StandardStream.output.print("\(instance) | \(Self.readable(line))")
        line.removeAll()
    }
}
