/**
 * Loads `node:sqlite` without the ExperimentalWarning that Node.js 22 prints for it in each thread,
 * which operators can do nothing about. Always import the class from here. A static import of the
 * module would also crash Node.js 18 and 20 before node-version.ts can explain why.
 */
import type * as Sqlite from 'node:sqlite'
import { withReplaced } from '../../base/index.ts'

export type DatabaseSync = Sqlite.DatabaseSync
export const { DatabaseSync } = loadQuietly()

/**
 * Suppresses warnings while the module loads. Loading is synchronous, so no unrelated warning is
 * lost.
 */
function loadQuietly(): typeof Sqlite {
  const load = () => process.getBuiltinModule('node:sqlite')
  return withReplaced('sqlite-warning', [process, 'emitWarning', () => {}], load)
}
