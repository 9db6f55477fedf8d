/// One parser with one shape of input.
struct Workload {
    struct Unexpected: Error {}

    let name: String
    /// The smaller of the two sizes.
    let size: Int
    /// False where a larger input would only meet a limit of the parser.
    let isScalable: Bool
    /// A part of the error that the input must cause, or nil if it must be accepted.
    let rejection: String?
    /// Builds the input of a size, and returns the work to measure.
    let prepare: (Int) -> () throws -> Void

    init<Input>(
        _ name: String, _ size: Int, scales: Bool = true, rejected rejection: String? = nil,
        _ input: @escaping (Int) -> Input, _ parse: @escaping (Input) throws -> Void
    ) {
        self.name = name
        self.size = size
        self.isScalable = scales
        self.rejection = rejection
        prepare = { count in
            let input = input(count)
            return { try parse(input) }
        }
    }

    /// Describes how `result` differs from the expected outcome, or returns nil.
    func failure(in result: Result<Void, any Error>) -> String? {
        guard case .failure(let error) = result else { return rejection == nil ? nil : "accepted" }
        return rejection.map { "\(error)".contains($0) } == true ? nil : "\(error)"
    }
}

func require(_ condition: Bool) throws {
    if !condition { throw Workload.Unexpected() }
}

func * (text: String, count: Int) -> String { String(repeating: text, count: count) }

/// A letter with `count` pairs of combining marks, in the order that takes longest to sort.
func marks(_ count: Int) -> String { "a" + "\u{301}\u{316}" * count }

func list(_ count: Int, _ separator: String = "", _ element: (Int) -> String) -> String {
    (0..<count).map(element).joined(separator: separator)
}
