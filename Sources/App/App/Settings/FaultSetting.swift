struct FaultSetting: Sendable {
    /// The delay of each request, up to a minute.
    var delayMilliseconds: Int64 = 0
    /// The share of the requests that fail with status 500, from 0 to 1.
    var failShare: Double = 0

    /// - Throws: `AppError` that names the invalid member. An empty text means no fault.
    init(_ json: String) throws(AppError) {
        guard !json.isEmpty else { return }
        let members: [String: JSONValue]
        do {
            members = try JSONCoding.decode([String: JSONValue].self, from: Array(json.utf8))
        } catch {
            throw AppError("not a JSON object")
        }
        for (name, value) in members.sorted(by: { $0.key < $1.key }) {
            switch (name, value) {
            case ("delayMilliseconds", .integer(let number)) where (0...60_000).contains(number):
                delayMilliseconds = number
            case ("failShare", .integer(let number)) where (0...1).contains(number): failShare = Double(number)
            case ("failShare", .number(let number)) where (0...1).contains(number): failShare = number
            default: throw AppError("\(name) is unknown or out of range")
            }
        }
    }
}
