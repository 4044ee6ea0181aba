/**
 * Lock files that keep processes on one machine from taking the same port.
 *
 * All users share one lock directory, which is writable by everyone who may write to its parent. A
 * process may be unable to lock there, because another user owns the directory or has left a stale
 * lock that only that user may remove. It then locks in a directory for its own user. If no
 * directory is writable, ports are used without locks. That is safe because locks only save
 * retries, and the operating system decides which process gets a port.
 */

import {
  chmodSync,
  linkSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  statSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { isProcessRunning } from '../../files/index.ts'

export interface PortLock {
  /** Returns false if another process has taken over the lock. */
  isHeld(): boolean
  release(): void
}

export interface PortLocks {
  /** @returns The lock, or undefined if a running process holds the port. */
  take(port: number, workerId: string): PortLock | undefined
  /** Returns the ports that have a lock file. */
  ports(): ReadonlySet<number>
}

const LOCK_DIRECTORY = 'mpreg_port_locks'
/** An invalid lock file may still be being written, so it is left alone for this many seconds. */
const UNREADABLE_GRACE_S = 5
/**
 * At startup, locks older than this many seconds are removed, regardless of which process wrote
 * them. A process that has run for so long has already bound its port.
 */
const SWEEP_AGE_S = 3600
/** The maximum size of a lock file. A larger file is not a lock and is not read. */
const LOCK_BYTES_MAX = 200

/**
 * Opens the lock directories under `base`. It never throws: a port that cannot be locked is used
 * without a lock.
 */
export function openPortLocks(base: string): PortLocks {
  const user = process.geteuid?.()
  const shared = join(base, LOCK_DIRECTORY)
  const directories = user === undefined ? [shared] : [shared, `${shared}_${user}`]
  const usable = new Map<string, boolean>()

  function isUsable(directory: string): boolean {
    const known = usable.get(directory)
    if (known !== undefined) return known
    const found = prepare(directory, base, user, directory === shared)
    usable.set(directory, found)
    if (found) sweep(directory)
    return found
  }

  isUsable(shared)
  return {
    take(port, workerId) {
      const text = `${workerId}:${process.pid}:${Date.now() / 1000}\n`
      for (const directory of directories) {
        if (!isUsable(directory)) continue
        const file = lockFile(directory, port)
        const outcome = lock(file, text)
        if (outcome === 'taken') return undefined
        if (outcome === 'locked') return lockIn(file, text)
      }
      return { isHeld: () => true, release: () => {} }
    },
    ports: () => new Set(directories.flatMap(lockedPorts)),
  }
}

function lockIn(file: string, text: string): PortLock {
  const isHeld = () => readLock(file) === text
  return {
    isHeld,
    release() {
      if (isHeld()) removeQuietly(file)
    },
  }
}

/**
 * Creates a lock directory and returns whether it can be used. A symbolic link is refused, because
 * it may point to files that are not locks.
 */
function prepare(
  directory: string,
  base: string,
  user: number | undefined,
  isShared: boolean,
): boolean {
  try {
    mkdirSync(directory, { recursive: true })
    const found = lstatSync(directory)
    if (!found.isDirectory()) return false
    if (user === undefined) return true
    if (found.uid !== user) return isShared
    // Set the mode explicitly, because the umask restricts the mode of a new directory and would
    // shut out other users.
    const mode = isShared ? statSync(base).mode & 0o1777 : 0o700
    if ((found.mode & 0o1777) !== mode) chmodSync(directory, mode)
    return true
  } catch {
    return false
  }
}

type Outcome = 'locked' | 'taken' | 'impossible'

function lock(file: string, text: string): Outcome {
  const outcome = create(file, text)
  if (outcome !== 'taken') return outcome
  const seen = readLock(file)
  if (seen !== undefined) {
    if (!isStale(file, seen)) return 'taken'
    const removal = removeStale(file, seen)
    if (removal !== 'removed') return removal
  }
  return create(file, text)
}

function create(file: string, text: string): Outcome {
  try {
    writeFileSync(file, text, { flag: 'wx' })
    return 'locked'
  } catch (error) {
    const { code, syscall } = error as NodeJS.ErrnoException
    if (code === 'EEXIST') return 'taken'
    // If the disk is full, the file has been created but is empty, so remove it.
    if (syscall === 'write') removeQuietly(file)
    return 'impossible'
  }
}

/**
 * Removes a stale lock. Several processes may try this at once, so each one first renames the file,
 * and restores it if it turns out to be a fresh lock.
 */
function removeStale(file: string, seen: string): 'removed' | 'taken' | 'impossible' {
  const aside = `${file}.${process.pid}.stale`
  try {
    renameSync(file, aside)
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ENOENT' ? 'taken' : 'impossible'
  }
  const moved = readLock(aside)
  if (moved !== seen) {
    try {
      linkSync(aside, file)
    } catch {
      // Another process has locked the port in the meantime. The owner of the moved lock finds out
      // when it reads its lock file back.
    }
  }
  removeQuietly(aside)
  return moved === seen ? 'removed' : 'taken'
}

function isStale(file: string, text: string): boolean {
  const pid = Number(/^[^:]*:(\d+):/.exec(text)?.[1])
  if (Number.isInteger(pid) && pid > 0) return !isProcessRunning(pid)
  return ageSeconds(file) > UNREADABLE_GRACE_S
}

function sweep(directory: string): void {
  for (const port of lockedPorts(directory)) {
    const file = lockFile(directory, port)
    if (ageSeconds(file) > SWEEP_AGE_S) removeQuietly(file)
  }
}

function lockFile(directory: string, port: number): string {
  return join(directory, `port_${port}.lock`)
}

function lockedPorts(directory: string): number[] {
  try {
    return readdirSync(directory).flatMap((name) => {
      const port = /^port_(\d+)\.lock$/.exec(name)?.[1]
      return port === undefined ? [] : [Number(port)]
    })
  } catch {
    return []
  }
}

function ageSeconds(file: string): number {
  try {
    return (Date.now() - lstatSync(file).mtimeMs) / 1000
  } catch {
    return 0
  }
}

/**
 * Returns the content of a lock file, or undefined if the file does not exist. Returns an empty
 * string for something that cannot be a lock, such as a pipe.
 */
function readLock(file: string): string | undefined {
  try {
    const found = lstatSync(file)
    return found.isFile() && found.size <= LOCK_BYTES_MAX ? readFileSync(file, 'utf8') : ''
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ENOENT' ? undefined : ''
  }
}

function removeQuietly(file: string): void {
  try {
    unlinkSync(file)
  } catch {
    // The file has already been removed, or this process may not remove it.
  }
}
