/** Route keys from another source: a plug-in that is asked at the start and then regularly. */
import type { Cancel, Env, LogScope } from '../../../base/index.ts'
import { REFRESH_INTERVAL_MIN_SECONDS } from './constants.ts'
import type { KeyDocument, KeyWriter } from './key-registry.ts'
import type { KeyFile } from './ports.ts'

/** Updates the keys. Keys it does not mention stay, unless it replaces them all. */
export type KeyRefresh = (keys: KeyWriter) => void | Promise<void>

export interface KeyProvider {
  refresh(keys: KeyWriter): void | Promise<void>
}

export interface KeyRefresherDeps {
  readonly env: Pick<Env, 'clock' | 'timers'>
  readonly log: LogScope
  readonly provider: KeyProvider | KeyRefresh
  readonly keys: KeyWriter
  /** Shorter ones are read as {@link REFRESH_INTERVAL_MIN_SECONDS}. */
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
  /** How often the provider was not asked because it was still working. */
  #skipped = 0
  /** Unix seconds; null before the first. */
  #lastSuccessAt: number | null = null
  /** Of the last refresh; null when it succeeded. */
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
      'refreshing the route keys failed; those known stay, and the next attempt follows at the regular time',
      error,
    )
  }
}

export interface FileKeyProviderDeps {
  readonly file: KeyFile
  readonly log: LogScope
  /** @throws Error that names the fault of the text, and its position */
  parse(text: string): KeyDocument
}

/**
 * The keys of a file, which is read again when it has changed. A file with an error changes
 * nothing: either all of it is used, or none.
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
