import ApusApp
import ApusDeployment
import ApusHTTP
import ApusSecurity
import ApusText
import Foundation

/// A shop that the benchmark starts for itself, in a temporary directory.
struct BenchShop {
    private static let startLimit = Duration.seconds(60)
    private static let maxFindings: Int = 100

    let url: String
    let dashboard: String
    let secret: String = Secrets.newToken()
    private let directory: URL
    private let process: ChildProcess

    /// Starts the shop, and returns once it accepts requests.
    init(port: Int) async throws {
        directory = FileManager.default.temporaryDirectory.appending(path: "shop-bench-\(UUID().uuidString)")
        try FileManager.default.createDirectory(
            at: directory, withIntermediateDirectories: true, attributes: [.posixPermissions: NSNumber(value: 0o700)])
        let log = directory.appending(path: "shop.log").path
        process = try await Self.start(
            ["run", "--port", "\(port)", "--data", directory.path], secret: secret, log: log)
        let end = ContinuousClock.now + Self.startLimit
        while true {
            let (isRunning, text) = (process.isRunning, try String(contentsOfFile: log, encoding: .utf8))
            if let found = text.firstMatch(of: /(?ms)^  dashboard-1 +(\S+).*The shop is open at (\S+)\n/) {
                (dashboard, url) = (String(found.1), String(found.2))
                return
            }
            guard isRunning, ContinuousClock.now < end else {
                process.signal(SIGKILL)
                try? FileManager.default.removeItem(at: directory)
                throw AppError("its shop did not start: \(text.split(separator: "\n").last ?? "no output")")
            }
            try await Task.sleep(for: .milliseconds(20))
        }
    }

    /// Runs `measure`, then stops the shop and audits its data. The directory is kept if anything fails.
    func audited(_ measure: () async throws -> BenchReport) async throws -> BenchReport {
        let outcome: Result<BenchReport, any Error>
        do { outcome = .success(try await measure()) } catch { outcome = .failure(error) }
        process.signal(SIGTERM)
        _ = await process.end()
        var isKept = true
        defer {
            if isKept {
                StandardStream.error.print("The data and the log are kept in \(directory.path)")
            } else {
                try? FileManager.default.removeItem(at: directory)
            }
        }
        var report = try outcome.get()
        let findings: [String] = try await audit()
        report.faults += findings
        report.isReconciled = findings.isEmpty
        isKept = !report.faults.isEmpty
        return report
    }

    /// Returns the first `maxFindings` inconsistencies that the output of `shop audit` lists.
    static func findings(in output: String) -> [String] {
        let lines: [Substring] = output.split(separator: "\n")
        let list: ArraySlice<Substring> = lines.drop { $0.wholeMatch(of: /\d+ inconsistenc(?:y|ies):/) == nil }
        return list.filter { $0.hasPrefix("  ") }.prefix(maxFindings).map { String($0.dropFirst(2)) }
    }

    private func audit() async throws -> [String] {
        let log: String = directory.appending(path: "audit.log").path
        let end: ChildProcess.End = try await Self.start(["audit", "--data", directory.path], log: log).end()
        guard end.exitStatus != 0 else { return [] }
        let output = try String(contentsOfFile: log, encoding: .utf8)
        let findings: [String] = Self.findings(in: output)
        guard !findings.isEmpty else {
            throw AppError("the audit \(end): \(output.split(separator: "\n").last ?? "no output")")
        }
        return findings
    }

    private static func start(_ arguments: [String], secret: String? = nil, log: String) async throws -> ChildProcess {
        var command = ProcessCommand(
            ProcessCommand.ownProgram, arguments,
            // Inherited variables might name a database that is in use, or a real mail server.
            environment: ProcessInfo.processInfo.environment.filter { name, _ in
                !["SHOP_", "APUS_", "DATABASE_URL", "BROKER_URL", "SMTP_URL"].contains(where: name.hasPrefix)
            })
        command.environment[InstallationSecret.variable] = secret
        return try await ChildProcess.start(command, log: log)
    }
}
