/// Finding the fields of a structure.
extension GobReader {
    /// Puts the cursor at the value of a field. Nil when the value leaves it out.
    func find(_ name: String, _ level: Int) throws -> Int? {
        guard let structure = frames[level].structure,
            let field = structure.place(of: name, expected: frames[level].expected)
        else { return nil }
        frames[level].expected = field + 1
        while frames[level].last < field { guard try advance(level) else { return nil } }
        for place in places[frames[level].firstPlace...].reversed() where place.field <= field {
            guard place.field == field else { return nil }
            cursor.position = place.position
            return structure.fields[field].type
        }
        return nil
    }

    /// The field that was found last has been read, up to the cursor.
    func hasRead(_ level: Int) {
        guard frames[level].isUnread, frames[level].expected == frames[level].last + 1 else { return }
        frames[level].isUnread = false
        frames[level].next = cursor.position
    }

    /// Goes on to the next field that is there; false at the end.
    func advance(_ level: Int) throws -> Bool {
        guard !frames[level].isDone, let structure = frames[level].structure else { return false }
        if frames[level].isUnread {
            cursor.position = places[places.count - 1].position
            try skip(structure.fields[frames[level].last].type)
        } else {
            cursor.position = frames[level].next
        }
        let isThere = try cursor.next(&frames[level].last, of: structure.fields.count)
        frames[level].isUnread = isThere
        frames[level].isDone = !isThere
        frames[level].next = cursor.position
        if isThere { places.append((frames[level].last, cursor.position)) }
        return isThere
    }
}
