/**
 * The storage of a client that has only the database. It is apart from index.ts, which commands
 * load as a whole, so that they do not load that client with it.
 */
export { ClientDatabase } from './postgres/client/client-database.ts'
export { isRefusalOfUser } from './postgres/client/client-errors.ts'
export { useOfDatabase } from './postgres/deployments.ts'
