import Foundation

/// Runs every harness on its seeds and regression inputs, and prints its name. With a directory as its argument, it
/// writes those inputs to `DIRECTORY/NAME` instead, for `scripts/fuzz`.
///
/// It needs a debug build, because most parsers are internal.
@main struct ParserFuzz {
    static func main() throws {
        #if DEBUG
            for harness in Harness.all {
                guard let corpus = CommandLine.arguments.dropFirst().first else {
                    try harness.checkInputs()
                    print(harness.name)
                    continue
                }
                let directory = URL(filePath: "\(corpus)/\(harness.name)")
                try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
                for (index, input) in (try harness.seeds() + harness.regressions).enumerated() {
                    try Data(input).write(to: directory.appending(path: "\(index)"))
                }
            }
        #endif
    }
}

#if DEBUG
    private let chosen: Harness? = Harness.all.first { $0.name == ProcessInfo.processInfo.environment["FUZZ_PARSER"] }

    /// The entry point of the program that `scripts/fuzz` links, in which libFuzzer replaces `main`.
    @_cdecl("LLVMFuzzerTestOneInput")
    public func testOneInput(_ start: UnsafePointer<UInt8>?, _ count: Int) -> Int32 {
        guard let chosen else { preconditionFailure("FUZZ_PARSER names no harness") }
        try? chosen.run(Array(UnsafeBufferPointer(start: start, count: count)))
        return 0
    }
#endif
