import ApusText
import Foundation

/// What a person types, or a pipe brings.
enum CtlInput {
    /// Reads a line without showing it, or what a pipe brings.
    ///
    /// - Throws: `CtlFailure` when there is nobody to ask.
    static func secret(_ question: String) throws -> String {
        var old = termios()
        guard tcgetattr(STDIN_FILENO, &old) == 0 else {
            if let line = readLine() { return line }
            throw CtlFailure.arguments("cannot prompt for the password without a terminal; use --password")
        }
        StandardStream.error.print(question, terminator: "")
        var silent = old
        silent.c_lflag &= ~tcflag_t(ECHO)
        tcsetattr(STDIN_FILENO, TCSAFLUSH, &silent)
        defer {
            tcsetattr(STDIN_FILENO, TCSAFLUSH, &old)
            StandardStream.error.print("")
        }
        return readLine() ?? ""
    }

    /// Calls `body` with each whole line as it comes; blocks the thread. Not with `readLine`, which holds a lock meanwhile that
    /// whoever flushes the output waits for.
    static func eachLine(_ body: (String) -> Void) {
        var rest = Data()
        while case let bytes = FileHandle.standardInput.availableData, !bytes.isEmpty {
            rest += bytes
            while let end = rest.firstIndex(of: UInt8(ascii: "\n")) {
                body(String(decoding: rest[..<end], as: UTF8.self))
                rest = Data(rest[(end + 1)...])
            }
        }
    }

    /// Why a file cannot be opened, as Go says it; nil when it can.
    static func refusal(ofOpening path: String) -> String? {
        let file = open(path, O_RDONLY)
        guard file < 0 else {
            close(file)
            return nil
        }
        return "open \(path): \(lastError)"
    }

    /// What the system said last.
    static var lastError: String {
        let text = String(cString: strerror(errno))
        return text.prefix(1).lowercased() + text.dropFirst()
    }

    static func everything() throws -> Data {
        try FileHandle.standardInput.readToEnd() ?? Data()
    }
}
