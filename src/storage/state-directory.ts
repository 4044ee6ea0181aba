/**
 * Where state is kept unless somebody names another place: a directory for each node, among the
 * user's own state.
 */
import { existsSync, readdirSync, statSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { StorageError } from './errors.ts'

const FILE = 'mpreg.sqlite'
/** Takes the place of a Python node's file. */
const IMPORTED_FILE = 'mpreg.imported.sqlite'

export function nodeDirectory(clusterId: string, name: string): string {
  return join(stateDirectory(), folderName(clusterId), folderName(name))
}

/**
 * The database that a path means: itself, or the one in that directory, which need not be there
 * yet.
 */
export function databaseIn(path: string): string {
  const isDirectory = existsSync(path)
    ? statSync(path).isDirectory()
    : !/\.(?:sqlite3?|db)$/i.test(path)
  if (!isDirectory) return path
  const imported = join(path, IMPORTED_FILE)
  return existsSync(imported) ? imported : join(path, FILE)
}

/** Databases of all nodes that keep their state in the usual place. */
export function usualDatabases(): string[] {
  const below = (folder: string): string[] =>
    existsSync(folder) ? readdirSync(folder).map((name) => join(folder, name)) : []
  return below(stateDirectory())
    .flatMap(below)
    .flatMap((node) => [node, ...processDirectories(node).map(({ name }) => join(node, name))])
    .map(databaseIn)
    .filter(existsSync)
}

/**
 * Where a node runs as several processes, the first keeps its state in its directory, and each
 * other in one of these below it.
 */
export function processDirectories(directory: string): { name: string; number: number }[] {
  try {
    return readdirSync(directory)
      .filter((name) => /^process-\d+$/.test(name) && readdirSync(join(directory, name)).length > 0)
      .map((name) => ({ name, number: Number(name.slice('process-'.length)) }))
  } catch {
    // Whoever opens the directory reports what is wrong with it.
    return []
  }
}

/** https://specifications.freedesktop.org/basedir-spec, and where Windows and macOS have it. */
function stateDirectory(): string {
  const { LOCALAPPDATA, XDG_STATE_HOME } = process.env
  if (process.platform === 'win32')
    return join(LOCALAPPDATA ?? join(home(), 'AppData', 'Local'), 'mpreg')
  if (process.platform === 'darwin') return join(home(), 'Library', 'Application Support', 'mpreg')
  return join(XDG_STATE_HOME || join(home(), '.local', 'state'), 'mpreg')
}

/** @throws StorageError for a user whom the system does not know, as in some containers */
function home(): string {
  try {
    return homedir()
  } catch (cause) {
    throw homeless({ cause })
  }
}

function homeless(options: ErrorOptions): StorageError {
  return new StorageError(
    'storage_unavailable',
    'this user has no home directory to keep the state in: name a directory with --persistence-dir or persistence_config.data_dir, or set HOME',
    options,
  )
}

/** Any text as the name of one folder. */
function folderName(text: string): string {
  return encodeURIComponent(text).replace(/^\.+$/, (dots) => dots.replaceAll('.', '%2E'))
}
