/**
 * `node:sqlite`, loaded without the ExperimentalWarning that Node.js 22 prints for it in each
 * thread. The operator can do nothing about that warning. Import the class from here; a static
 * import of the module would also end Node.js 18 and 20 before node-version.ts can say why.
 */
import type * as Sqlite from 'node:sqlite'

export type DatabaseSync = Sqlite.DatabaseSync
export const { DatabaseSync } = loadQuietly()

/** Loading is synchronous, so no other warning is lost. */
function loadQuietly(): typeof Sqlite {
  const { emitWarning } = process
  process.emitWarning = () => {}
  try {
    return process.getBuiltinModule('node:sqlite')
  } finally {
    process.emitWarning = emitWarning
  }
}
