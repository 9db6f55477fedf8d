import ApusText

extension GobTypes {
    /// Reads a type definition. Gob's `wireType` struct has one field for each kind of type, and exactly one is set.
    static func definition(_ cursor: inout GobCursor) throws(GobMalformed) -> GobType {
        var type: GobType?
        var kind = -1
        while try cursor.next(&kind, of: 7) {
            guard type == nil else { throw GobMalformed("a type of two kinds") }
            switch kind {
            case 0:
                let numbers = try numbers(&cursor, 2)
                guard numbers[1] >= 0 else { throw GobMalformed("an array of \(numbers[1]) elements") }
                type = .list(element: numbers[0], count: numbers[1])
            case 1: type = .list(element: try numbers(&cursor, 1)[0], count: nil)
            case 2: type = .structure(GobStructure(try fields(&cursor)))
            case 3:
                let numbers = try numbers(&cursor, 2)
                type = .map(key: numbers[0], value: numbers[1])
            default:
                _ = try numbers(&cursor, 0)
                type = .opaque
            }
        }
        guard let type else { throw GobMalformed("a type without a kind") }
        return type
    }

    /// Skips a definition's name and ID (gob's `CommonType`), and reads the `count` type IDs or lengths that follow.
    private static func numbers(_ cursor: inout GobCursor, _ count: Int) throws(GobMalformed) -> [Int] {
        var numbers = [Int](repeating: 0, count: count)
        var field = -1
        while try cursor.next(&field, of: count + 1) {
            if field == 0 { _ = try named(&cursor) } else { numbers[field - 1] = Int(try cursor.int()) }
        }
        return numbers
    }

    private static func fields(_ cursor: inout GobCursor) throws(GobMalformed) -> [(name: String, type: Int)] {
        var fields: [(name: String, type: Int)] = []
        var field = -1
        while try cursor.next(&field, of: 2) {
            if field == 0 {
                _ = try named(&cursor)
            } else {
                for _ in 0..<(try cursor.count()) { fields.append(try named(&cursor)) }
            }
        }
        return fields
    }

    /// Reads a pair of a name and a type ID. Gob uses this for a type's header (`CommonType`) and for a struct's field.
    private static func named(_ cursor: inout GobCursor) throws(GobMalformed) -> (name: String, type: Int) {
        var result = (name: "", type: 0)
        var field = -1
        while try cursor.next(&field, of: 2) {
            if field == 0 {
                result.name = String(decoding: try cursor.counted(), as: UTF8.self)
                if CombiningMarks.exceed(in: result.name) {
                    throw GobMalformed("a name with \(CombiningMarks.excess())")
                }
            } else {
                result.type = Int(try cursor.int())
            }
        }
        return result
    }
}
