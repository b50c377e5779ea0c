//! URLs: each is shown without its password, or refused with the reason.

use althing_postgres::DatabaseAddress;

#[test]
fn a_url_names_a_database_and_a_schema() {
    for (url, expected) in [
        ("postgres://me@h/db", "postgres://me@h:5432/db"),
        (
            "postgres://me:hunter2@h1,h2:7/db?schema=two",
            "postgres://me@h1:5432,h2:7/db?schema=two",
        ),
        (
            "postgresql://h/db?sslmode=verify-full&connect_timeout=3",
            "postgres://h:5432/db",
        ),
        (
            "postgres://h/db?%73chema=a%5Fb&sslmode=verify%2Dfull",
            "postgres://h:5432/db?schema=a_b",
        ),
        ("postgres://h/db?sslrootcert=%ff", "postgres.url"),
        (
            "postgres://h/db?sslrootcert=system&sslmode=prefer",
            "postgres.url",
        ),
        ("postgres:///db", "postgres.url"),
        ("mysql://h/db", "postgres.url"),
        ("postgres://h/db?sslmode=maybe", "postgres.url"),
        ("postgres://h/db?schema=Two%20words", "postgres.schema-name"),
        ("postgres://h/db?schema=2", "postgres.schema-name"),
        ("postgres://h/db?schema=", "postgres.schema-name"),
    ] {
        let read = url.parse::<DatabaseAddress>();
        let found = read.map_or_else(|error| error.code().to_owned(), |it| it.to_string());
        assert_eq!(found, expected, "{url}");
    }
}
