/// One request of a client, from its invocation to its response.
package struct Operation: Hashable, Sendable {
    package let client: Int
    package let key: Int
    package let input: Register.Input
    /// Nil while there is no response: the operation may have taken effect, may do so later, or never.
    package var output: UInt64?
    /// In microseconds of virtual time.
    package let invoked: UInt64
    /// Not less than `invoked`; of no meaning without an output.
    package var returned: UInt64

    package init(
        client: Int, key: Int = 0, input: Register.Input, output: UInt64? = nil, invoked: UInt64,
        returned: UInt64 = .max
    ) {
        self.client = client
        self.key = key
        self.input = input
        self.output = output
        self.invoked = invoked
        self.returned = returned
    }
}

extension Operation: CustomStringConvertible {
    package var description: String {
        let answer = output.map { "= \(String($0, radix: 16)) at \(Virtual.text(returned))" } ?? "unanswered"
        let asked =
            switch input {
            case .read: "read"
            case .write(let value): "write \(String(value, radix: 16))"
            case .mix(let value): "mix \(String(value, radix: 16))"
            }
        return "client \(client) key \(key): \(asked) at \(Virtual.text(invoked)), \(answer)"
    }
}
