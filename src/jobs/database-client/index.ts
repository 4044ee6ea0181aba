/**
 * The client that needs only PostgreSQL, for serverless functions and scripts. It is the ordinary
 * client, whose calls run the functions of the queue system in this process. Start reading at
 * database-client.ts.
 */
export type { DatabaseClient, DatabaseClientOptions } from './api.ts'
export { connectToDatabase } from './connect.ts'
export { DatabaseSetupError } from './errors.ts'
