/**
 * A key provider is a plug-in that supplies route keys from an external source. It is called at
 * startup and then periodically.
 */
import type { Cancel, Env, LogScope } from '../../../core/base/index.ts'
import { REFRESH_INTERVAL_MIN_SECONDS } from './constants.ts'
import type { KeyDocument, KeyWriter } from './key-registry.ts'
import type { KeyFile } from './ports.ts'

/**
 * Updates the keys through the given writer. Keys that it does not mention are kept, unless it
 * calls `replace`.
 */
export type KeyRefresh = (keys: KeyWriter) => void | Promise<void>

export interface KeyProvider {
  refresh(keys: KeyWriter): void | Promise<void>
}

export interface KeyRefresherDeps {
  readonly env: Pick<Env, 'clock' | 'timers'>
  readonly log: LogScope
  readonly provider: KeyProvider | KeyRefresh
  readonly keys: KeyWriter
  /**
   * The interval between refreshes. Smaller values are raised to
   * {@link REFRESH_INTERVAL_MIN_SECONDS}.
   */
  readonly intervalSeconds: number
  /** Called after each successful refresh. */
  onRefreshed(): void
}

export class KeyRefresher {
  readonly #deps: KeyRefresherDeps
  readonly #provider: KeyProvider
  #cancelInterval: Cancel | undefined
  #isRefreshing = false
  #refreshes = 0
  #failures = 0
  /** The number of refreshes skipped because the previous one was still running. */
  #skipped = 0
  /** The time of the last successful refresh in Unix seconds, or null before the first one. */
  #lastSuccessAt: number | null = null
  /** The error of the last refresh, or null if it succeeded. */
  #lastError: string | null = null

  constructor(deps: KeyRefresherDeps) {
    this.#deps = deps
    this.#provider =
      typeof deps.provider === 'function' ? { refresh: deps.provider } : deps.provider
  }

  start(): void {
    if (this.#cancelInterval !== undefined) return
    this.#cancelInterval = this.#deps.env.timers.every(
      Math.max(REFRESH_INTERVAL_MIN_SECONDS, this.#deps.intervalSeconds) * 1000,
      () => this.#refresh(),
    )
    this.#refresh()
  }

  stop(): void {
    this.#cancelInterval?.()
    this.#cancelInterval = undefined
  }

  snapshot() {
    return {
      refreshes_total: this.#refreshes,
      failures_total: this.#failures,
      skipped_total: this.#skipped,
      last_success_at: this.#lastSuccessAt,
      last_error: this.#lastError,
    }
  }

  #refresh(): void {
    if (this.#isRefreshing) {
      this.#skipped++
      return
    }
    this.#refreshes++
    try {
      const pending = this.#provider.refresh(this.#deps.keys)
      if (!(pending instanceof Promise)) return this.#succeeded()
      this.#isRefreshing = true
      pending.then(
        () => this.#succeeded(),
        (error) => this.#failed(error),
      )
    } catch (error) {
      this.#failed(error)
    }
  }

  #succeeded(): void {
    this.#isRefreshing = false
    this.#lastSuccessAt = this.#deps.env.clock.wall()
    this.#lastError = null
    this.#deps.onRefreshed()
  }

  #failed(error: unknown): void {
    this.#isRefreshing = false
    this.#failures++
    this.#lastError = error instanceof Error ? error.message : String(error)
    this.#deps.log.error(
      'refreshing the route keys failed; the known keys stay in use, and the next attempt follows at the regular time',
      error,
    )
  }
}

export interface FileKeyProviderDeps {
  readonly file: KeyFile
  readonly log: LogScope
  /**
   * Parses the text of a key file.
   * @throws {Error} If the text is invalid. The message names the problem and its position.
   */
  parse(text: string): KeyDocument
}

/**
 * Creates a provider that loads keys from a file, and reloads the file when it has changed. A file
 * that cannot be parsed changes nothing, so it is never applied partially.
 */
export function createFileKeyProvider({ file, log, parse }: FileKeyProviderDeps): KeyProvider {
  let loaded: string | undefined
  return {
    refresh(keys) {
      const version = file.version()
      if (version === loaded) return
      const document = parse(file.read())
      for (const { cluster_id, key_id, reason } of keys.replace(document)) {
        log.warn(
          `route key ${key_id} of cluster ${cluster_id} in the key file was refused: ${reason}`,
        )
      }
      loaded = version
    },
  }
}
