import ApusApp

extension ProjectTemplate {
    /// The file that the `contract` command of the new program would write.
    var contract: String {
        let holds = SQLMigration("1 holds", statements: ["CREATE TABLE holds (seat TEXT PRIMARY KEY)"])
        return """
            {
              "format": 1,
              "application": "\(name.identifier.lowercased())",
              "components": [
                {
                  "name": "bookings",
                  "events": [],
                  "jobs": [],
                  "methods": [
                    {"name": "Bookings.Book", "audience": "users", "effect": "idempotent", "request": "BookingRequest", \
            "response": "SagaOutcome", "route": "PUT /bookings/{id}"}
                  ],
                  "migrations": [],
                  "routes": [],
                  "sagas": [
                    {
                      "name": "book",
                      "state": "Booking",
                      "steps": [
                        {"name": "Seats.Hold", "compensates": true}
                      ]
                    }
                  ],
                  "settings": [],
                  "workflows": []
                },
                {
                  "name": "seats",
                  "events": [],
                  "jobs": [],
                  "methods": [
                    {"name": "Seats.Hold", "audience": "internal", "effect": "step", "request": "Seat", "response": "NoContent"}
                  ],
                  "migrations": [
                    {"name": "1 holds", "checksum": "\(holds.checksum ?? "")", "compatibility": "compatible", "group": "main"}
                  ],
                  "routes": [],
                  "sagas": [],
                  "settings": [],
                  "workflows": []
                }
              ],
              "types": [
                {
                  "name": "Booking",
                  "fields": [
                    {"name": "id", "type": "String"},
                    {"name": "seat", "type": "String"},
                    {"name": "buyer", "type": "String"}
                  ]
                },
                {
                  "name": "BookingRequest",
                  "fields": [
                    {"name": "id", "type": "String"},
                    {"name": "seat", "type": "String"}
                  ]
                },
                {"name": "NoContent", "fields": []},
                {
                  "name": "SagaOutcome",
                  "fields": [
                    {"name": "id", "type": "String"},
                    {"name": "phase", "type": "SagaOutcome.Phase"},
                    {"name": "reason", "type": "String", "optional": true}
                  ]
                },
                {
                  "name": "SagaOutcome.Phase",
                  "cases": [
                    {"name": "running"},
                    {"name": "succeeded"},
                    {"name": "compensated"}
                  ]
                },
                {
                  "name": "Seat",
                  "fields": [
                    {"name": "name", "type": "String"}
                  ]
                }
              ]
            }
            """
    }
}
