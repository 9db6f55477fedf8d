import Foundation
import TestSupport

/// A directory in which servers run, with their files.
struct ServerBench {
    static let zone: String = "$ORIGIN example.test.\n@ 60 SOA ns admin 1 60 60 60 60\n@ 60 NS ns\nns 60 A 192.0.2.1\n"
    static let policy: String = "listen: 127.0.0.1:0\nroutes: [{to: '127.0.0.1:1'}]\n"

    let folder: TemporaryDirectory

    init() throws { folder = try TemporaryDirectory() }

    func write(_ name: String, _ text: String) throws {
        try text.write(toFile: folder.file(name), atomically: true, encoding: .utf8)
    }

    /// - Parameter command: variables, the name of a built program and its arguments, separated by spaces.
    func start(_ command: String, ready: String) async throws -> BackgroundProgram {
        let program = try BackgroundProgram(["-C", folder.path, "STATE_DIRECTORY=\(folder.path)"] + words(command))
        try await program.wait(for: ready)
        return program
    }

    @discardableResult
    func run(_ command: String) async throws -> String {
        try await ForeignProgram(words(command), in: folder.url).run()
    }

    func request(_ line: String, port: Int, headers: String = "") async throws -> RawResponse {
        try await RawConnection.exchange(
            "\(line) HTTP/1.1\r\nHost: localhost\r\nContent-Length: 0\r\n\(headers)\r\n", port: port,
            within: .seconds(120))
    }

    /// Returns whether the console has a result for a query.
    func finds(_ query: String, port: Int, headers: String = "") async throws -> Bool {
        let encoded: String = query.addingPercentEncoding(withAllowedCharacters: .alphanumerics) ?? ""
        return try await request("GET /api/v1/query?query=\(encoded)", port: port, headers: headers).bodyText
            .contains("\"metric\"")
    }

    private func words(_ command: String) throws -> [String] {
        var words: [String] = command.split(separator: " ").map(String.init)
        if let index = words.firstIndex(where: { !$0.contains("=") }) {
            words[index] = try BuiltProgram.url(words[index]).path
        }
        return words
    }
}
