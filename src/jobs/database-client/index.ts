/**
 * The client that needs only PostgreSQL, for serverless functions and scripts. It is the ordinary
 * client, whose calls go to a job service in this process. Start reading at database-client.ts.
 */
export type { DatabaseClient, DatabaseClientOptions } from './api.ts'
export { clientParts, connectToDatabase } from './connect.ts'
export { hasNews, PostgresClient } from './database-client.ts'
export { callError, DatabaseSetupError, PreviewRefusedError } from './errors.ts'
