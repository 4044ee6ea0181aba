/**
 * Runs one statement. Rejects with `StorageError` if the server is unreachable, and otherwise with
 * the error that the server reported.
 */
export type Query = <Row>(sql: string, values?: readonly unknown[]) => Promise<Row[]>
