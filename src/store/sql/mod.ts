/**
 * The SQL store. It uses the Go server's tables, so either server can take over the other's database.
 * Knows the statements, what rows mean, and the forms in which a database is named.
 * Must not know the programs that talk to a database: they come as a port.
 */
export type { Dialect } from "./dialect.ts";
export { mysqlDialect } from "./mysql_dialect.ts";
export { parseMysqlSource } from "./mysql_source.ts";
export { postgresDialect } from "./postgres_dialect.ts";
export { parsePostgresSource } from "./postgres_source.ts";
export type { DatabaseSource, TlsSource } from "./source.ts";
export { recoverNode } from "./recovery.ts";
export { openSqlStore, type SqlStorePorts } from "./sql_store.ts";
export { prepareTables } from "./tables.ts";
