/**
 * The node's storage directory, and the state of the fabric that survives a restart. Start reading
 * at running-persistence.ts.
 */

export { routeKeyStore } from './running-persistence.ts'
export { type StorageSettings, storageDirectory } from './storage-directory.ts'
