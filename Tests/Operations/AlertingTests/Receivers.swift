import Foundation
import TestSupport

/// The webhook and the mail servers of `receivers.py`.
struct Receivers {
    let bench: RuleBench
    let webhook: String
    let strictMail: String
    let plainMail: String

    static func run(_ body: (Receivers) async throws -> Void) async throws {
        let bench = try RuleBench()
        try bench.write("server.pem", TestCertificates.server + "\n" + TestCertificates.serverKey + "\n")
        try bench.write("ca.pem", TestCertificates.authority + "\n")
        let program = ForeignProgram([
            "python3", RuleBench.files.appending(path: "receivers.py").path, bench.folder.path,
        ])
        try await program.serving(ports: 3) {
            try await body(
                Receivers(
                    bench: bench, webhook: "http://127.0.0.1:\($0[0])", strictMail: "localhost:\($0[1])",
                    plainMail: "127.0.0.1:\($0[2])"))
        }
    }

    /// - Parameter kind: `webhook` or `mail`.
    func received(_ kind: String) throws -> [[String: String]] {
        try FileManager.default.contentsOfDirectory(atPath: bench.folder.path).filter {
            $0.hasPrefix("\(kind)-") && $0.hasSuffix(".json")
        }
        .sorted().map {
            try JSONDecoder().decode(
                [String: String].self, from: Data(contentsOf: bench.folder.url.appending(path: $0)))
        }
    }
}
