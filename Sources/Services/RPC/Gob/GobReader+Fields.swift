extension GobReader {
    /// Moves the cursor to field `name` of `frames[level]`. Returns the field's type ID, or nil if the field is absent.
    func find(_ name: String, _ level: Int) throws -> Int? {
        guard let structure = frames[level].structure,
            let field = structure.index(of: name, expected: frames[level].expected)
        else { return nil }
        frames[level].expected = field + 1
        while frames[level].last < field { guard try advance(level) else { return nil } }
        for entry in positions[frames[level].firstPosition...].reversed() where entry.field <= field {
            guard entry.field == field else { return nil }
            cursor.position = entry.position
            return structure.fields[field].type
        }
        return nil
    }

    /// Call after decoding a field. Saves the cursor position as the start of the next field, to avoid parsing the
    /// decoded field again. Does nothing for a field read out of order. `level` is the structure's nesting depth.
    func hasRead(_ level: Int) {
        guard frames[level].isUnread, frames[level].expected == frames[level].last + 1 else { return }
        frames[level].isUnread = false
        frames[level].next = cursor.position
    }

    /// Moves the cursor to the next field that was sent for `frames[level]`. Returns false at the end of the structure.
    func advance(_ level: Int) throws -> Bool {
        guard !frames[level].isDone, let structure = frames[level].structure else { return false }
        if frames[level].isUnread {
            cursor.position = positions[positions.count - 1].position
            try skip(structure.fields[frames[level].last].type)
        } else {
            cursor.position = frames[level].next
        }
        let isThere = try cursor.next(&frames[level].last, of: structure.fields.count)
        frames[level].isUnread = isThere
        frames[level].isDone = !isThere
        frames[level].next = cursor.position
        if isThere { positions.append((frames[level].last, cursor.position)) }
        return isThere
    }
}
