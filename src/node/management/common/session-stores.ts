/** Stores encrypted sessions in files for one machine, or in the database for replicas. */
import { mkdirSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { readFile, unlink } from 'node:fs/promises'
import { join } from 'node:path'
import type { Clock } from '../../../core/base/index.ts'
import type { StateStorage } from '../../../core/storage/index.ts'

export interface SessionStore {
  /** @param endsAt Unix seconds. */
  put(key: string, bytes: Buffer, endsAt: number): Promise<void>
  get(key: string): Promise<Buffer | undefined>
  /** Resolves with false if there was no such session. */
  remove(key: string): Promise<boolean>
}

/** At this limit, the oldest session is removed. */
const SESSIONS_MAX = 1_000
const NAMESPACE = 'dashboard sessions'

export function sessionsInFiles(machineDirectory: string): SessionStore {
  const directory = join(machineDirectory, 'sessions')

  function makeRoom(): void {
    const files = readdirSync(directory).map((name) => join(directory, name))
    if (files.length < SESSIONS_MAX) return
    const ages = files.map((file) => ({
      file,
      ms: statSync(file, { throwIfNoEntry: false })?.mtimeMs ?? 0,
    }))
    rmSync(ages.reduce((a, b) => (a.ms <= b.ms ? a : b)).file, { force: true })
  }

  return {
    async put(key, bytes) {
      mkdirSync(directory, { recursive: true, mode: 0o700 })
      makeRoom()
      writeFileSync(join(directory, key), bytes)
    },
    get: (key) => readFile(join(directory, key)).catch(() => undefined),
    remove: (key) =>
      unlink(join(directory, key)).then(
        () => true,
        () => false,
      ),
  }
}

/** Each value begins with its expiry time, so the oldest one sorts first. */
export function sessionsInDatabase(clock: Clock, keys: StateStorage['keys']): SessionStore {
  const nowMs = () => Math.round(clock.wall() * 1000)
  return {
    async put(key, bytes, endsAt) {
      const all = await keys.list(NAMESPACE, '', nowMs())
      const newestFirst = all.toSorted((a, b) => (a.value < b.value ? 1 : -1))
      for (const old of newestFirst.slice(SESSIONS_MAX - 1)) await keys.remove(NAMESPACE, old.key)
      const endsMs = Math.round(endsAt * 1000)
      await keys.put(NAMESPACE, key, `${endsMs} ${bytes.toString('base64')}`, endsMs)
    },
    async get(key) {
      const text = (await keys.get(NAMESPACE, key, nowMs()))?.split(' ')[1]
      return text === undefined ? undefined : Buffer.from(text, 'base64')
    },
    remove: (key) => keys.remove(NAMESPACE, key),
  }
}
