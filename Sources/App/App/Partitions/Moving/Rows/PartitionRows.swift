/// The partitioned tables in all databases of one partition.
struct PartitionRows: Sendable {
    struct Component: Sendable {
        let stored: StoredDatabase
        /// For an owner it is the fenced database.
        let database: any SQLDatabase
        let groups: [StoredGroup]
    }

    /// In the order of the layout.
    private(set) var components: [Component] = []

    /// - Parameter databases: as `PartitionSet.open` returns them.
    init(_ databases: [StoredDatabase], of owner: Partition? = nil) async throws {
        for stored in databases.dropFirst() {
            let database: any SQLDatabase = owner?.database(of: stored.schema.name) ?? stored.database
            let groups: [StoredGroup] = try await database.read { try StoredGroup.all(in: stored, $0) }
            components.append(Component(stored: stored, database: database, groups: groups))
        }
    }

    /// Returns the owners of IDs, which for a group with a parent are those of the parent's rows.
    func owners(of ids: [RowID], in group: StoredGroup, of component: Component) async throws
        -> [RowID: StoredGroup.Owner]
    {
        let root = try root(of: group, in: component)
        return ids.isEmpty ? [:] : try await root.component.database.read { try root.group.owners(of: ids, $0) }
    }

    /// Deletes the rows of some slots in one scan. Parents come last, so that a repetition still finds every key.
    func delete(_ slots: Set<Int>) async throws {
        for hasParent in [true, false] {
            for component in components {
                for group in component.groups.reversed() where group.isKeyed && group.hasParent == hasParent {
                    try await delete(slots, from: group, of: component)
                }
            }
        }
    }

    /// Returns a line for each keyed table that has rows without a key, once all slots have left.
    func leftovers() async throws -> [String] {
        var lines: [String] = []
        for component in components {
            for group in component.groups where group.isKeyed {
                let table: StoredGroup.Table = group.tables[0]
                let condition: SQLQuery = group.hasParent ? "" : "WHERE \(quoted: table.id) IS NULL"
                let count: Int = try await component.database
                    .query("SELECT COUNT(*) FROM \(quoted: table.name) \(condition)")[0].decode(at: 0)
                guard count > 0 else { continue }
                lines.append("\(table.name) in \(component.stored) keeps \(count) row(s) without a partition key")
            }
        }
        return lines
    }

    /// Checks that every parent exists, and that replacing the rows of an ID affects no other table.
    func validate() async throws {
        for component in components {
            let references: [SQLRow] = try await component.database.query(
                component.stored.isOnServer
                    ? """
                    SELECT child.relname, parent.relname FROM pg_constraint
                        JOIN pg_class AS child ON child.oid = conrelid JOIN pg_class AS parent ON parent.oid = confrelid
                    WHERE contype = 'f' AND parent.relnamespace = to_regnamespace(current_schema())
                    """
                    : #"SELECT m.name, k."table" FROM sqlite_master AS m, pragma_foreign_key_list(m.name) AS k WHERE m.type = 'table'"#
            )
            for group in component.groups where group.isKeyed {
                _ = try root(of: group, in: component)
                for reference in references {
                    let child: String = try reference.decode(at: 0)
                    guard let parent = group.tables.first(named: try reference.decode(at: 1), by: \.name),
                        group.tables.first(named: child, by: \.name) == nil
                    else { continue }
                    throw AppError(
                        "\(child) has a foreign key to the partitioned table \(parent.name); make it one of the `children` "
                            + "of \(group.name), or drop the foreign key")
                }
            }
        }
    }

    private func delete(_ slots: Set<Int>, from group: StoredGroup, of component: Component) async throws {
        var ids: [RowID] = []
        repeat {
            ids = try await component.database.read { [last = ids.last] in try group.ids(after: last, $0) }
            let found = try await owners(of: ids, in: group, of: component)
            let gone: [RowID] = ids.filter { found[$0]?.isAmong(slots) == true }
            if !gone.isEmpty { try await component.database.transaction { try group.delete(gone, $0) } }
        } while ids.count == StoredGroup.pageSize
    }

    private func root(of group: StoredGroup, in component: Component, visited: [[String]] = []) throws
        -> (group: StoredGroup, component: Component)
    {
        guard case .parent(let name, let table) = group.declared.key else { return (group, component) }
        guard !visited.contains([name, table]), let other = components.first(where: { $0.stored.schema.name == name }),
            let parent = other.groups.first(named: table, by: \.name)
        else { throw AppError("the parent of \(group.name), \(table) of \(name), has no partition key") }
        return try root(of: parent, in: other, visited: visited + [[name, table]])
    }
}
