/**
 * Runs one statement.
 * @throws StorageError when the server is away, and otherwise what it says
 */
export type Query = <Row>(sql: string, values?: readonly unknown[]) => Promise<Row[]>
