/**
 * Lock files that keep processes of one machine from taking the same port.
 *
 * All users share one directory, writable for all who may write to its parent. A process that can
 * not lock there (another user owns the directory, or left a stale lock that only they may remove)
 * locks in a directory of its own user. Where nothing can be written there is no lock: they only
 * save retries, and the operating system decides who gets a port.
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
  /** False when another process has taken it over. */
  isHeld(): boolean
  release(): void
}

export interface PortLocks {
  /** @returns undefined when a living process has the port */
  take(port: number, workerId: string): PortLock | undefined
  /** Ports with a lock file. */
  ports(): ReadonlySet<number>
}

const LOCK_DIRECTORY = 'mpreg_port_locks'
/** An invalid lock file may be half written: it is left alone for this long, s. */
const UNREADABLE_GRACE_S = 5
/**
 * At start, locks older than this are removed whatever process wrote them, s: a process that old
 * has its port bound.
 */
const SWEEP_AGE_S = 3600
/** Lock files are shorter. A longer file is no lock, and is not read. */
const LOCK_BYTES_MAX = 200

/** Never fails: a port that can not be locked is used without a lock. */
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
 * Makes a lock directory. Returns whether it can be used; a symbolic link can not, since it may
 * lead to files that are no locks.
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
    // The umask cuts the mode of a new directory, which would shut out all other users.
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
    // On a full disk the file is there, and empty.
    if (syscall === 'write') removeQuietly(file)
    return 'impossible'
  }
}

/**
 * Several processes may try at once: each moves the file aside first, and one that finds it has
 * moved a fresh lock puts it back.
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
      // Another process has locked the port meanwhile; the owner of the moved lock finds out when
      // it reads its text back.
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

/** Undefined when there is none; empty for what can not be a lock, such as a pipe. */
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
    // Gone already, or not ours to remove.
  }
}
