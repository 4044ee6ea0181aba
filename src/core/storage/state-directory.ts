/**
 * The default location of node state: one directory per node, inside the user's state directory.
 */
import { existsSync, readdirSync, statSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { StorageError } from './errors.ts'

const FILE = 'mpreg.sqlite'
/** The imported database, which is used instead of a Python node's file. */
const IMPORTED_FILE = 'mpreg.imported.sqlite'

export function nodeDirectory(clusterId: string, name: string): string {
  return join(stateDirectory(), folderName(clusterId), folderName(name))
}

/**
 * Resolves a path to a database file: either the path itself or, for a directory, the database
 * inside it. The file need not exist yet.
 */
export function databaseIn(path: string): string {
  const isDirectory = existsSync(path)
    ? statSync(path).isDirectory()
    : !/\.(?:sqlite3?|db)$/i.test(path)
  if (!isDirectory) return path
  const imported = join(path, IMPORTED_FILE)
  return existsSync(imported) ? imported : join(path, FILE)
}

/** Lists the databases of all nodes that keep their state in the default location. */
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
 * Lists the state subdirectories of a node that runs as several processes. The first process uses
 * the node's directory, and each other process uses one of these.
 */
export function processDirectories(directory: string): { name: string; number: number }[] {
  try {
    return readdirSync(directory)
      .filter((name) => /^process-\d+$/.test(name) && readdirSync(join(directory, name)).length > 0)
      .map((name) => ({ name, number: Number(name.slice('process-'.length)) }))
  } catch {
    // Problems with the directory are reported later, when it is opened.
    return []
  }
}

/**
 * Returns MPREG's state directory. It follows the platform's convention on Windows and macOS, and
 * https://specifications.freedesktop.org/basedir-spec elsewhere.
 */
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

/** Escapes an arbitrary string for use as a single directory name. */
function folderName(text: string): string {
  return encodeURIComponent(text).replace(/^\.+$/, (dots) => dots.replaceAll('.', '%2E'))
}
