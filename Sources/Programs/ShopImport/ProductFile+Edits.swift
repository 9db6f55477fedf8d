extension ProductFile {
    /// Removes the values from `change` that are as our own export wrote them, so that they do not undo later changes.
    mutating func keepEdits(of change: inout ProductChange, in record: ImportRecord, current: CatalogProduct) {
        let cells: [(field: ImportField, value: String, isCurrent: Bool)] = [
            change.name.map { (.name, record[.name], $0 == current.name) },
            change.description.map { (.description, record[.description], $0 == current.description) },
            change.price.map { (.price, "\($0)", $0 == current.price.minorUnits) },
            change.isWithdrawn.map { (.status, "\($0)", $0 == current.isWithdrawn) },
        ].compactMap(\.self)
        let advice: String = "export again, or set all values with \(settings.spelling("column", "exported="))"
        if layout.columns[.exported] == nil {
            guard layout.choices[.exported] == nil, !record[.exportedStock].isEmpty,
                let cell = cells.first(where: { !$0.isCurrent })
            else { return }
            let problem: String = "the \(cell.field.rawValue) differs from the shop's, and may be edited or outdated"
            return reject(record.line, "\(problem), because this export has no column named exported; \(advice)")
        }
        guard !record[.exported].isEmpty else { return }
        guard let exported = ExportedValues(record[.exported], id: current.id) else {
            return reject(record.line, "the cell exported was changed, or belongs to another product; \(advice)")
        }
        let now = ExportedValues(current)
        for (field, value, isCurrent) in cells {
            // The user may have chosen another column than the one that was exported.
            let isOwnColumn: Bool =
                layout.choices[field] == nil || layout.columns[field].map { layout.headings[$0].key } == field.rawValue
            let isEdited: Bool = !isOwnColumn || !exported.has(value, as: field)
            if !isCurrent, now.differs(from: exported, in: field) {
                noteConflict(in: field, isEdited: isEdited, line: record.line)
            }
            guard !isEdited else { continue }
            switch field {
            case .name: change.name = nil
            case .description: change.description = nil
            case .price: change.price = nil
            default: change.isWithdrawn = nil
            }
        }
    }

    /// Notes a value that has changed in the shop since the export.
    mutating func noteConflict(in field: ImportField, isEdited: Bool, line: Int) {
        let value: String = "a \(field.rawValue) that has changed since the export"
        note(line, isEdited ? "The edited cell replaces \(value)" : "Kept \(value), because its cell was not edited")
    }
}
