/// The database of a component.
public enum ComponentStorage: Sendable {
    /// A database with the component's `migrations`, and with the tables of Apus for sagas, events, jobs and `once`.
    case standard
    /// A database with only the `migrations`, which a program without components can go on using.
    ///
    /// Apus neither relays its outbox nor purges it, and the declarations that need the tables of Apus fail the start.
    case adopted
    /// No database. Every use of `ComponentContext.database` throws, and `migrations` must be empty.
    case stateless
}
