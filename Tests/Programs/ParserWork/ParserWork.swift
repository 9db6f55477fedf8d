import Foundation

/// Runs every parser on inputs of size n and 10n, for callgrind to count the instructions.
///
/// Each measured run lies between two calls of `parser_work_mark`. The program prints the name of each case, and ends
/// with status 1 if an input was not accepted or rejected as its case expects. Its first argument multiplies n, and
/// a second argument k selects every k-th case. It needs a debug build, because most parsers are internal.
@main struct ParserWork {
    static func main() {
        #if DEBUG
            let numbers: [Int] = CommandLine.arguments.dropFirst().compactMap { Int($0) }
            let scale: Int = numbers.first ?? 1
            let step: Int = max(1, numbers.dropFirst().first ?? 1)
            let workloads: [Workload] = Workload.text + Workload.formats + Workload.protocols
            var failures: [String] = []
            for (index, workload) in workloads.enumerated() where index.isMultiple(of: step) {
                let size = workload.size * (workload.isScalable ? scale : 1)
                // The first run pays for lazy tables and type metadata, and is not compared.
                for count in [size, size, 10 * size] {
                    let parse = workload.prepare(count)
                    mark()
                    let result = Result(catching: parse)
                    mark()
                    if let failure = workload.failure(in: result) {
                        failures.append("\(workload.name), n = \(count): \(failure.prefix(200))")
                    }
                }
                print(workload.name)
            }
            for failure in failures { print("unexpected: \(failure)") }
            exit(failures.isEmpty ? 0 : 1)
        #endif
    }
}

@_silgen_name("parser_work_mark") @inline(never) func mark() {}
