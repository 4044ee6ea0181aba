/**
 * The registry file, which stores the user's registered clusters between commands.
 *
 * A change replaces the file atomically, so readers never see a partial update. Writers serialize
 * through a lock file next to the registry; otherwise one of two concurrent changes would be lost.
 * If the lock holder has died, another writer takes over the lock. Two writers that do this at the
 * same time can briefly remove a live lock, so each lock file identifies its holder, and the holder
 * checks that it still owns the lock before it writes.
 */
import { randomUUID } from 'node:crypto'
import {
  closeSync,
  fsyncSync,
  linkSync,
  mkdirSync,
  openSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { homedir } from 'node:os'
import { dirname, join } from 'node:path'
import { isObject, type JsonObject, looksLikeMilliseconds } from '../../../core/base/index.ts'
import {
  FileError,
  filePath,
  isProcessRunning,
  JsonTextError,
  parseJsonText,
  readTextFileSync,
} from '../../../core/files/index.ts'
import { environmentText } from '../options/option-values.ts'
import { namesAt } from '../output/json-value.ts'
import { CommandFailure } from '../output/outcome.ts'

export interface RegisteredCluster {
  readonly cluster_id: string
  readonly cluster_name: string
  readonly region: string
  readonly server_url: string
  readonly bridge_url: string
  /** The URL of the cluster's monitoring service, if known. */
  readonly monitoring_url?: string
  /** Whether `mpreg health` probes the cluster. If false, the cluster is only listed. */
  readonly resilience: boolean
  /** The registration time in Unix seconds. */
  readonly registered_at: number
  readonly tags: Readonly<Record<string, unknown>>
  readonly resources: readonly string[]
}

export type Clusters = Readonly<Record<string, RegisteredCluster>>

const VERSION = 1
/**
 * How long to wait for the lock. A change takes milliseconds, so a longer wait means that the
 * holder is stuck.
 */
const LOCK_TIMEOUT_MS = 5_000
const LOCK_RETRY_MS = 20

/** Thrown when the registry file cannot be used. */
class RegistryError extends CommandFailure {
  readonly code = 'registry_unusable'

  constructor(what: string, options?: ErrorOptions) {
    super(`Error: Registry of clusters ${what}.`, options)
  }
}

/**
 * Returns the path of the registry file. It comes from the `--registry` option or else from
 * `MPREG_REGISTRY`, and defaults to a file in the user's configuration directory.
 */
export function registryPath(given: string | undefined): string {
  const named = given?.trim() || environmentText('MPREG_REGISTRY')
  if (named !== undefined) return filePath(named)
  const directory =
    process.platform === 'win32'
      ? process.env.APPDATA || join(home(), 'AppData', 'Roaming')
      : process.env.XDG_CONFIG_HOME || join(home(), '.config')
  return join(directory, 'mpreg', 'registry.json')
}

function home(): string {
  try {
    return homedir()
  } catch (cause) {
    throw new CommandFailure(
      'Error: This user has no home directory for the registry of clusters. Name a file with MPREG_REGISTRY, or set HOME.',
      { cause },
    )
  }
}

/**
 * Returns all registered clusters by id, or an empty object if the file does not exist yet.
 * @throws {RegistryError} If the file is unreadable or invalid.
 */
export function readRegistry(file: string): Clusters {
  let text: string
  try {
    text = readTextFileSync(file)
  } catch (error) {
    if (!(error instanceof FileError)) throw error
    if (error.code === 'file_missing') return {}
    throw new RegistryError(error.message, { cause: error })
  }
  return parseRegistry(file, text)
}

/**
 * Applies a change under the lock, so that no concurrent change is lost. Returns the clusters as
 * they were before the change.
 * @throws {RegistryError} If the registry cannot be locked, read or written.
 */
export async function changeRegistry(
  file: string,
  change: (clusters: Clusters) => Clusters,
): Promise<Clusters> {
  const held = await lock(file)
  try {
    const before = readRegistry(file)
    const clusters = change(before)
    if (!held.isOwn())
      throw new RegistryError(
        `${file} was changed by another command meanwhile; run this one again`,
      )
    replace(file, `${JSON.stringify({ version: VERSION, clusters }, null, 2)}\n`)
    return before
  } finally {
    held.unlock()
  }
}

function parseRegistry(file: string, text: string): Clusters {
  let value: unknown
  try {
    value = parseJsonText(text)
  } catch (error) {
    if (!(error instanceof JsonTextError)) throw error
    throw new RegistryError(
      `${file} is not valid JSON: ${error.message}; correct it or move it away`,
      { cause: error },
    )
  }
  if (!isObject(value) || !isObject(value.clusters))
    throw new RegistryError(`${file} has no object "clusters"; correct it or move it away`)
  if (value.version !== VERSION) {
    throw new RegistryError(
      `${file} has version ${JSON.stringify(value.version)}, but this program supports only ${VERSION}`,
    )
  }
  const clusters = Object.entries(value.clusters).map(
    ([id, entry]) => [id, parseCluster(file, id, entry)] as const,
  )
  return Object.fromEntries(clusters)
}

function parseCluster(file: string, id: string, entry: unknown): RegisteredCluster {
  if (!isObject(entry)) throw new RegistryError(`${file}: the cluster '${id}' is not an object`)
  for (const field of ['cluster_id', 'cluster_name', 'region', 'server_url', 'bridge_url']) {
    if (typeof entry[field] !== 'string')
      throw new RegistryError(`${file}: the cluster '${id}' has no text '${field}'`)
  }
  const { monitoring_url, ...optional } = withoutNulls(entry)
  const { registered_at = 0, resilience = true, resources = [], tags = {} } = optional
  const names = namesAt(resources)
  const wrong = (field: string, expected: string) =>
    new RegistryError(`${file}: '${field}' of the cluster '${id}' is not ${expected}`)
  if (monitoring_url !== undefined && typeof monitoring_url !== 'string')
    throw wrong('monitoring_url', 'a string')
  if (typeof resilience !== 'boolean') throw wrong('resilience', 'true or false')
  if (typeof registered_at !== 'number' || looksLikeMilliseconds(registered_at))
    throw wrong('registered_at', 'a time in Unix seconds')
  if (!isObject(tags)) throw wrong('tags', 'an object')
  if (names === undefined) throw wrong('resources', 'a list of strings')
  return {
    ...(withoutNulls(entry) as unknown as RegisteredCluster),
    resilience,
    registered_at,
    tags,
    resources: names,
  }
}

/** Removes null fields, so that they are treated as absent. */
function withoutNulls(entry: JsonObject): JsonObject {
  return Object.fromEntries(Object.entries(entry).filter(([, value]) => value !== null))
}

/**
 * Writes a temporary file and renames it over the original, so that a crash leaves the old file
 * intact.
 */
function replace(file: string, text: string): void {
  const temporary = `${file}.${randomUUID()}`
  try {
    const handle = openSync(temporary, 'w', 0o600)
    try {
      writeFileSync(handle, text)
      fsyncSync(handle)
    } finally {
      closeSync(handle)
    }
    renameSync(temporary, file)
  } catch (error) {
    rmSync(temporary, { force: true })
    throw new RegistryError(`${file}: ${(error as Error).message}`, { cause: error })
  }
}

interface HeldLock {
  isOwn(): boolean
  unlock(): void
}

async function lock(file: string): Promise<HeldLock> {
  const lockFile = `${file}.lock`
  const id = randomUUID()
  const own = `${lockFile}.${id}`
  /**
   * The pid alone does not identify this lock: the same process may lock the file again, and pids
   * are reused.
   */
  const content = `${process.pid} ${id}`
  const deadline = performance.now() + LOCK_TIMEOUT_MS
  try {
    mkdirSync(dirname(file), { recursive: true, mode: 0o700 })
    // Write the content first and then hard-link the file into place, so that a lock file without a
    // holder is never visible.
    writeFileSync(own, content)
    while (!tryAcquire(own, lockFile)) {
      breakStaleLock(lockFile)
      if (performance.now() > deadline) {
        throw new RegistryError(
          `${file} is locked by process ${holder(contentOf(lockFile)) ?? 'unknown'}, which does not finish. If that is not an mpreg command, remove ${lockFile}`,
        )
      }
      await new Promise((resolve) => setTimeout(resolve, LOCK_RETRY_MS))
    }
  } catch (error) {
    throw error instanceof RegistryError
      ? error
      : new RegistryError(`${file}: ${(error as Error).message}`, { cause: error })
  } finally {
    rmSync(own, { force: true })
  }
  const isOwn = (): boolean => contentOf(lockFile) === content
  return {
    isOwn,
    unlock() {
      if (isOwn()) rmSync(lockFile, { force: true })
    },
  }
}

function tryAcquire(own: string, lockFile: string): boolean {
  try {
    linkSync(own, lockFile)
    return true
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EEXIST') return false
    throw error
  }
}

/**
 * Removes the lock file if its holder has died. The file is renamed first, which only one of
 * several competing writers can do. If the renamed file turns out to be a newer, live lock, it is
 * restored. Restoring fails if yet another lock has appeared in the meantime, and the displaced
 * holder then notices the loss before it writes.
 */
function breakStaleLock(lockFile: string): void {
  const content = contentOf(lockFile)
  const pid = holder(content)
  if (pid === undefined || isProcessRunning(pid)) return
  const aside = `${lockFile}.${randomUUID()}`
  try {
    renameSync(lockFile, aside)
    if (readTextFileSync(aside) !== content) linkSync(aside, lockFile)
  } catch {
    // Another writer was faster. The next attempt checks the lock again.
  }
  rmSync(aside, { force: true })
}

function contentOf(lockFile: string): string | undefined {
  try {
    return readTextFileSync(lockFile)
  } catch {
    return undefined
  }
}

function holder(content: string | undefined): number | undefined {
  const pid = Number(content?.split(' ', 1)[0])
  return Number.isSafeInteger(pid) && pid > 0 ? pid : undefined
}
