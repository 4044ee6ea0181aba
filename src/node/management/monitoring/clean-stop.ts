/**
 * Tells whether a node with storage continues an unchanged run that has stopped cleanly. Only then
 * may it begin to work before it has loaded its diagnosis. A stored job may end the process at
 * once, after every start, so a crash or a new release must be recorded first.
 */
import { hash } from 'node:crypto'
import { type Env, withTimeLimit } from '../../../core/base/index.ts'
import type { StateStorage } from '../../../core/storage/index.ts'

const NAMESPACE = 'monitoring'
const KEY = 'clean_stop'
const STORING_MS = 500

export class CleanStop {
  readonly #env: Env
  readonly #keys: StateStorage['keys']
  readonly #digest: string

  /** @param run The versions and settings whose change the diagnosis would report. */
  constructor(env: Env, keys: StateStorage['keys'], run: unknown) {
    this.#env = env
    this.#keys = keys
    this.#digest = hash('sha256', JSON.stringify(run))
  }

  /** Removes the note of the previous run. Resolves with false if it cannot be read. */
  async take(): Promise<boolean> {
    try {
      const noted = await this.#keys.get(NAMESPACE, KEY, 1000 * this.#env.clock.wall())
      return (
        noted !== undefined && (await this.#keys.remove(NAMESPACE, KEY)) && noted === this.#digest
      )
    } catch {
      return false
    }
  }

  /** Never rejects, because a missing note only makes the next start slower. */
  async note(): Promise<void> {
    const put = () => this.#keys.put(NAMESPACE, KEY, this.#digest, null)
    await withTimeLimit(this.#env.timers, STORING_MS, put, () => new Error('late')).catch(() => {})
  }
}
