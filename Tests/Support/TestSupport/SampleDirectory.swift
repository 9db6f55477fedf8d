import Foundation

/// A temporary directory for a data sample of Tests/System/Released, with a clock for the programs that open it.
///
/// Cards, tokens, certificates and telemetry expire, so a sample shows its contents only at about the time when it was stored.
public final class SampleDirectory: Sendable {
    /// The variables that give a program the sample's clock.
    public let environment: [String: String]
    private let directory: TemporaryDirectory

    public init() throws {
        directory = try TemporaryDirectory()
        environment = [
            "APUS_CLOCK_FILE": directory.file("clock"), "LD_PRELOAD": try BuiltProgram.url("libAttackClock.so").path,
        ]
    }

    /// Returns the path of the archive of a sample, such as `format-2/broker`.
    public static func archive(of sample: String) -> String {
        ForeignProgram.tests.appending(path: "System/Released/\(sample).tar.gz").path
    }

    public var path: String { directory.path }

    /// Returns the path of `name` inside the directory.
    public func file(_ name: String) -> String { directory.file(name) }

    /// Returns the text of a file, without the line break at its end.
    public func text(of name: String) throws -> String {
        try String(contentsOfFile: file(name), encoding: .utf8).trimmingCharacters(in: .newlines)
    }

    /// Unpacks a sample, and sets the clock to a minute after the last change of its files.
    public func unpack(_ sample: String) async throws {
        try await ForeignProgram(["tar", "-xzf", Self.archive(of: sample), "-C", path]).run()
        var stored: Date = .distantPast
        for name in try FileManager.default.subpathsOfDirectory(atPath: path) {
            let attributes: [FileAttributeKey: Any] = try FileManager.default.attributesOfItem(atPath: file(name))
            // A directory that the archive does not list has the present time.
            guard attributes[.type] as? FileAttributeType == .typeRegular else { continue }
            stored = max(stored, attributes[.modificationDate] as? Date ?? stored)
        }
        try setClock(offsetSeconds: Int64(stored.timeIntervalSinceNow) + 60)
    }

    /// Advances the clock. Call it only while no program runs on the sample.
    public func advanceClock(by duration: Duration) throws {
        let offset: Int64 = try Data(contentsOf: URL(filePath: file("clock"))).withUnsafeBytes {
            $0.loadUnaligned(as: Int64.self)
        }
        try setClock(offsetSeconds: offset + duration.components.seconds)
    }

    private func setClock(offsetSeconds: Int64) throws {
        try withUnsafeBytes(of: offsetSeconds) { try Data($0).write(to: URL(filePath: file("clock"))) }
    }
}
