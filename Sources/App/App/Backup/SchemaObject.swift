/// An index, a trigger, a view or another part of a schema that is not a table, as its engine's catalog describes it.
struct SchemaObject: Codable, Sendable, Equatable {
    enum Kind: String, Codable, Sendable, SQLDecodable {
        case index, trigger, view, function, constraint, rule, sequence, type, policy
        case materializedView = "materialized view"
        case foreignTable = "foreign table"
    }

    let kind: Kind
    let name: String
    /// The table or view to which it is attached, or an empty text.
    let table: String
    /// Empty for the kinds that are only reported.
    var creation: [String]
    let removal: String
    /// Whether it decides which writes succeed, or what they do. Without it, an application would store other rows.
    let isEssential: Bool

    var label: String { "\(kind.rawValue) \(name)" }

    /// Distinguishes it from the other objects of its schema.
    var identity: [String] { [kind.rawValue, name, kind == .index ? "" : table] }

    /// The definition of a constraint without its name, which PostgreSQL may have chosen.
    var constraintBody: Substring? {
        guard kind == .constraint else { return nil }
        // `… ADD CONSTRAINT name ` is as long as `… DROP CONSTRAINT name`.
        return creation.first.map { Substring($0.utf8.dropFirst(removal.utf8.count)) }
    }

    /// Returns the objects in the order of their creation, except those of extensions, of a resharding, and of tables and
    /// columns that are not copied.
    static func all(in stored: StoredDatabase, _ connection: any SQLConnection) throws -> [SchemaObject] {
        let skipped: Set<String> = try Set(stored.tables(connection)).subtracting(stored.dataTables(connection))
        let query: SQLQuery = stored.isOnServer ? postgres(ignoring: stored.schema.transientColumns.sorted()) : sqlite
        return try connection.query(query.withoutResultLimit).map { row in
            try SchemaObject(
                kind: row.decode(at: 0), name: row.decode(at: 1), table: row.decode(at: 2),
                creation: [3, 4].compactMap { try row.decode(at: $0, as: String?.self) }, removal: row.decode(at: 5),
                isEssential: row.decode(at: 6))
        }.filter { !skipped.contains($0.table) && !$0.name.hasPrefix("apus_log_") }
    }

    /// The indexes of constraints have no statement.
    private static let sqlite: SQLQuery = """
        SELECT type, name, CASE type WHEN 'view' THEN '' ELSE tbl_name END, sql, NULL, printf('DROP %s "%w"', type, name),
            type = 'trigger' OR sql LIKE 'CREATE UNIQUE %'
        FROM sqlite_master WHERE type <> 'table' AND sql IS NOT NULL ORDER BY rowid
        """

    /// It leaves out what a partition inherits from its table. A foreign key to another schema is not essential, because that
    /// schema may be out of use during the same copy.
    private static func postgres(ignoring columns: [String]) -> SQLQuery {
        """
        WITH relations AS (
            SELECT oid AS id, relname, relkind, relnatts, relispartition,
                'WITH (' || array_to_string(reloptions, ', ') || ') ' AS options
            FROM pg_class WHERE relnamespace = to_regnamespace(current_schema())
        ), objects (catalog, id, kind, name, parent, creation, state, removal, is_essential) AS (
            SELECT 'pg_class', i.id, 'index', CAST(i.relname AS TEXT), CAST(t.relname AS TEXT),
                replace(pg_get_indexdef(i.id), ' ON ONLY ', ' ON '), CAST(NULL AS TEXT), format('DROP INDEX %I', i.relname), indisunique
            FROM pg_index JOIN relations AS i ON i.id = indexrelid JOIN relations AS t ON t.id = indrelid
            WHERE indisvalid AND NOT i.relispartition
                AND NOT EXISTS (SELECT FROM pg_constraint WHERE conindid = i.id AND contype IN ('p', 'u', 'x'))
            UNION ALL
            SELECT 'pg_constraint', oid, 'constraint', conname, relname,
                format('ALTER TABLE %I ADD CONSTRAINT %I %s', relname, conname, pg_get_constraintdef(oid)), NULL,
                format('ALTER TABLE %I DROP CONSTRAINT %I', relname, conname),
                contype <> 'f' OR confrelid IN (SELECT id FROM relations)
            FROM pg_constraint JOIN relations ON id = conrelid
            WHERE contype IN ('p', 'u', 'x', 'f', 'c') AND conislocal AND conparentid = 0 AND NOT EXISTS (
                SELECT FROM pg_attribute
                WHERE attrelid = id AND attnum = ANY (conkey) AND concat(relname, '.', attname) IN (\(list: columns + [""])))
            UNION ALL
            SELECT 'pg_trigger', oid, 'trigger', tgname, relname, pg_get_triggerdef(oid),
                format('ALTER TABLE %I ', relname)
                    || CASE tgenabled WHEN 'D' THEN 'DISABLE' WHEN 'A' THEN 'ENABLE ALWAYS' WHEN 'R' THEN 'ENABLE REPLICA' END
                    || format(' TRIGGER %I', tgname),
                format('DROP TRIGGER %I ON %I', tgname, relname), tgenabled IN ('O', 'A')
            FROM pg_trigger JOIN relations ON id = tgrelid WHERE NOT tgisinternal AND NOT EXISTS (
                SELECT FROM pg_depend WHERE classid = to_regclass('pg_trigger') AND objid = oid AND deptype = 'P')
            UNION ALL
            SELECT 'pg_rewrite', oid, 'rule', rulename, relname, pg_get_ruledef(oid), NULL,
                format('DROP RULE %I ON %I', rulename, relname), TRUE
            FROM pg_rewrite JOIN relations ON id = ev_class WHERE rulename <> '_RETURN'
            UNION ALL
            SELECT 'pg_class', id, 'view', relname, '',
                format('CREATE OR REPLACE VIEW %I %sAS%s', relname, options, pg_get_viewdef(id)), NULL,
                format('DROP VIEW %I', relname), FALSE
            FROM relations WHERE relkind = 'v'
            UNION ALL
            SELECT 'pg_class', id, 'materialized view', relname, '',
                format('CREATE MATERIALIZED VIEW %I %sAS%s', relname, options, pg_get_viewdef(id)), NULL,
                format('DROP MATERIALIZED VIEW %I', relname), FALSE
            FROM relations WHERE relkind = 'm'
            UNION ALL
            SELECT 'pg_proc', oid, 'function', format('%I(%s)', proname, oidvectortypes(proargtypes)), '',
                CASE WHEN prokind <> 'a' THEN pg_get_functiondef(oid) END, NULL,
                format('DROP ROUTINE %I(%s)', proname, oidvectortypes(proargtypes)), FALSE
            FROM pg_proc WHERE pronamespace = to_regnamespace(current_schema())
            UNION ALL
            SELECT 'pg_class', id, CASE relkind WHEN 'S' THEN 'sequence' WHEN 'f' THEN 'foreign table' ELSE 'type' END, relname, '',
                NULL, NULL, '', FALSE
            FROM relations WHERE (relkind IN ('S', 'f') OR relkind = 'c' AND relnatts > 0) AND NOT EXISTS (
                SELECT FROM pg_depend WHERE classid = to_regclass('pg_class') AND objid = id AND deptype IN ('a', 'i'))
            UNION ALL
            SELECT 'pg_type', oid, 'type', typname, '', NULL, NULL, '', FALSE
            FROM pg_type WHERE typnamespace = to_regnamespace(current_schema()) AND typtype IN ('d', 'e', 'r')
            UNION ALL
            SELECT 'pg_policy', oid, 'policy', polname, relname, NULL, NULL, '', FALSE
            FROM pg_policy JOIN relations ON id = polrelid
        )
        SELECT kind, name, parent, creation, state, removal, is_essential FROM objects
        WHERE NOT EXISTS (SELECT FROM pg_depend WHERE classid = to_regclass(catalog) AND objid = id AND deptype = 'e')
        ORDER BY id
        """
    }
}
