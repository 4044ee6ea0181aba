/**
 * Manages signed tokens on this node. It verifies them against its keys and the revocation list,
 * signs new ones, and tracks when each was last used here.
 *
 * A node that has just started has missed any revocations made while it was down. If it expects to
 * have neighbours, it waits briefly for one to send its list before it accepts the first token.
 */
import type { Cancel, LogScope } from '../../core/base/index.ts'
import type { Settings } from '../../core/settings/index.ts'
import { intactEntries, type KeyValueStore, type Promised } from '../../core/storage/index.ts'
import {
  errorLine,
  type ManagementRole,
  REVOKER_MAX,
  type RevokedToken,
} from '../../core/wire/index.ts'
import type { FabricHost, FabricPart, SystemHost } from '../contract/index.ts'
import { NotStoredError } from '../records/index.ts'
import { RevocationExchange } from './revocation-exchange.ts'
import { REVOCATIONS_FULL, Revocations } from './revocations.ts'
import {
  CLOCK_SKEW_SECONDS,
  type SignedToken,
  TOKEN_DAYS_MAX,
  TokenKeys,
  type TokenRefusal,
} from './token-keys.ts'

export interface NewToken {
  /** The name of the token's holder. */
  readonly name: string
  readonly role: ManagementRole
  readonly days: number
  /** The name of the token's creator. */
  readonly by: string
}

/** A token that was created or used on this node. */
export interface KnownToken extends SignedToken {
  /** Null if the token was not created on this node. */
  readonly createdBy: string | null
  /** When the token was last used on this node, in Unix seconds. Null if it never was. */
  readonly usedAt: number | null
}

const DAY_SECONDS = 86_400
/** The longest wait for the first neighbour's revocation list. */
const NEIGHBOUR_WAIT_MS = 3_000
/** How often a replica reads the revocations of replicas that it may be unable to reach. */
const REREAD_MS = 10_000
const KNOWN_MAX = 10_000
const NAMESPACE = 'tokens.known'
/** A token's last use is stored at most once per this interval. */
const STORED_SECONDS = 600

export class NodeTokens {
  readonly #host: SystemHost
  readonly #log: LogScope
  readonly #revocations: Revocations
  readonly #known = new Map<string, KnownToken>()
  /** When each token's last use was stored. */
  readonly #storedAt = new Map<string, number>()
  readonly #observers = new Set<() => void>()
  /** Undefined if no keys are configured. */
  #keys: TokenKeys | undefined
  #exchange: RevocationExchange | undefined
  #cancelRereading: Cancel | undefined
  /**
   * Resolves when the wait for the first neighbour's revocation list ends. Undefined if the node is
   * not waiting.
   */
  #informed: Promise<void> | undefined

  constructor(host: SystemHost) {
    this.#host = host
    this.#log = host.env.log.scope('core.transport')
    this.#revocations = new Revocations(host.env, this.#log)
  }

  /** Whether signed tokens are accepted here. */
  get areAccepted(): boolean {
    return this.#host.settings.tokenKeyFiles.length > 0
  }

  /** Identifies the keys with which this node verifies tokens. */
  get keyDigests(): readonly string[] {
    return this.#keys?.digests ?? []
  }

  /** The revoked tokens, including those revoked on other nodes. */
  get revoked(): readonly RevokedToken[] {
    return this.#revocations.all
  }

  /** The tokens that were created or used on this node. */
  get known(): readonly KnownToken[] {
    return [...this.#known.values()]
  }

  /**
   * Verifies a token and returns its contents, or the reason for refusing it. Returns undefined if
   * none of this node's keys signed it.
   */
  async read(text: string): Promise<SignedToken | TokenRefusal | undefined> {
    const token = await this.#keys?.read(text, this.#host.env.clock.wall())
    if (token === undefined || 'refusal' in token) return token
    if (this.#informed !== undefined) await this.#informed
    const refusal = this.refusalOf(token)
    if (refusal !== undefined) return { refusal }
    this.#used(token)
    return token
  }

  /** Returns why a previously accepted token is no longer valid, or undefined if it still is. */
  refusalOf({ expiresAt, id, name }: Pick<SignedToken, 'expiresAt' | 'id' | 'name'>) {
    const revoked = this.#revocations.of(id)
    if (revoked !== undefined) {
      const by = revoked.by === '' ? '' : ` by ${revoked.by}`
      return `the token of ${name} was revoked${by}: ask for another one`
    }
    return expiresAt + CLOCK_SKEW_SECONDS <= this.#host.env.clock.wall()
      ? `the token of ${name} has expired: ask for another one`
      : undefined
  }

  /**
   * @throws {AccessSettingsError} If this node has no signing key, or if the name or lifetime is
   *   invalid.
   */
  async create(wanted: NewToken): Promise<{ text: string; token: SignedToken }> {
    const { text, token } = await this.#sign(wanted)
    this.#remember({ ...token, createdBy: wanted.by, usedAt: null })
    await this.#store(token.id)
    return { text, token }
  }

  /**
   * Checks that the token could be created, without creating it.
   * @throws {AccessSettingsError} In the same cases as {@link create}.
   */
  async refuseImpossible(wanted: NewToken): Promise<void> {
    await this.#sign(wanted)
  }

  async #sign({ days, name, role }: NewToken): Promise<{ text: string; token: SignedToken }> {
    const { clock, random } = this.#host.env
    const issuedAt = Math.floor(clock.wall())
    const expiresAt = issuedAt + Math.round(days * DAY_SECONDS)
    const token = { id: random.ulid(), name, role, issuedAt, expiresAt }
    const keys = this.#keys ?? (await TokenKeys.load([]))
    return { text: await keys.sign(token), token }
  }

  /**
   * Revokes a token on all nodes. Rejects if the revocation list is full, or if the revocation is
   * in force but has not been stored.
   * @returns False if the token was already revoked or expired.
   */
  async revoke(id: string, by: string): Promise<boolean> {
    const at = this.#host.env.clock.wall()
    const { expiresAt = at + TOKEN_DAYS_MAX * DAY_SECONDS, name = '' } = this.#known.get(id) ?? {}
    // `by` is truncated, because other nodes reject a list that contains a longer name.
    const revoked = { id, name, by: by.slice(0, REVOKER_MAX), at, expires_at: expiresAt }
    if (this.#revocations.isFull() && this.refusalOf({ id, name, expiresAt }) === undefined)
      throw new Error(REVOCATIONS_FULL)
    const { added, stored } = this.#revocations.add([revoked])
    this.#exchange?.spread(added)
    this.#reportRevoked(added)
    if (!(await (added.length > 0 ? stored : this.#revocations.confirm(id))))
      throw new NotStoredError(
        'the token is refused, but its revocation could not be stored, so a restart may lose it. The node keeps trying. Revoke it again to check',
      )
    return added.length > 0
  }

  /** Calls the observer when tokens are revoked on any node. */
  observe(observer: () => void): Cancel {
    this.#observers.add(observer)
    return () => this.#observers.delete(observer)
  }

  /** Rejects with `AccessSettingsError` if a key cannot be used. */
  restore(): Promise<void> | undefined {
    const stored = this.#storedKeys()
    return this.areAccepted || stored !== undefined ? this.#restore(stored) : undefined
  }

  async #restore(stored: Promised<KeyValueStore> | undefined): Promise<void> {
    const { env, settings } = this.#host
    if (this.areAccepted)
      this.#keys = await TokenKeys.load(settings.tokenKeyFiles, settings.tokenAudience)
    if (stored === undefined) return
    await this.#revocations.restore(stored)
    this.#host.storage()?.onRestored?.(() => this.#revocations.storeAgain())
    const nowMs = env.clock.wall() * 1000
    for (const { value } of await intactEntries<KnownToken>(stored, NAMESPACE, nowMs, this.#log))
      this.#remember(value)
  }

  join({ links }: Pick<FabricHost, 'links'>): FabricPart {
    const { env, settings } = this.#host
    const exchange = new RevocationExchange({
      timers: env.timers,
      clusterId: settings.clusterId,
      links,
      known: () => this.revoked,
      learn: (revoked) => {
        const { added } = this.#revocations.add(revoked)
        this.#reportRevoked(added)
        return added
      },
    })
    this.#exchange = exchange
    if (this.areAccepted && settings.databaseUrl !== null)
      this.#cancelRereading = env.timers.every(REREAD_MS, () => {
        // The doctor reports a database that cannot be read.
        this.#revocations.reread().then(
          (added) => this.#reportRevoked(added),
          () => {},
        )
      })
    if (this.areAccepted && expectsNeighbours(settings)) this.#awaitNeighbour(exchange)
    return {
      frames: { 'fabric-tokens': (from, { payload }) => exchange.receiveFrame(from, payload) },
      linked: (nodeId, isUp) => exchange.linked(nodeId, isUp),
    }
  }

  stop(): Promise<void> {
    this.#cancelRereading?.()
    this.#exchange?.stop()
    return this.#revocations.stop()
  }

  #awaitNeighbour({ informed }: RevocationExchange): void {
    const { promise, resolve } = Promise.withResolvers<void>()
    const cancel = this.#host.env.timers.after(NEIGHBOUR_WAIT_MS, resolve)
    void informed.then(resolve)
    this.#informed = promise.then(() => {
      cancel()
      this.#informed = undefined
    })
  }

  #reportRevoked(revoked: readonly RevokedToken[]): void {
    const [first] = revoked
    // Several revocations at once are the list that a newly linked neighbour sends, so only their
    // number is logged.
    if (revoked.length > 1) this.#log.info(`revoked tokens learned count=${revoked.length}`)
    else if (first !== undefined)
      this.#log.info(
        `token revoked id=${first.id} name=${first.name || '-'} by=${JSON.stringify(first.by)}`,
      )
    if (revoked.length > 0) for (const observer of this.#observers) observer()
  }

  #used(token: SignedToken): void {
    const now = this.#host.env.clock.wall()
    const { createdBy = null } = this.#known.get(token.id) ?? {}
    this.#remember({ ...token, createdBy, usedAt: now })
    if (now - (this.#storedAt.get(token.id) ?? 0) >= STORED_SECONDS) void this.#store(token.id)
  }

  /** Keeps the map in LRU order, with the most recently used or created token last. */
  #remember(token: KnownToken): void {
    this.#known.delete(token.id)
    this.#known.set(token.id, token)
    if (this.#known.size <= KNOWN_MAX) return
    const [oldest] = this.#known.keys()
    if (oldest !== undefined) {
      this.#known.delete(oldest)
      this.#storedAt.delete(oldest)
    }
  }

  #storedKeys(): Promised<KeyValueStore> | undefined {
    const storage = this.#host.storage()
    return (storage?.cluster ?? storage)?.keys
  }

  async #store(id: string): Promise<void> {
    const token = this.#known.get(id)
    const keys = this.#storedKeys()
    if (token === undefined || keys === undefined) return
    this.#storedAt.set(id, this.#host.env.clock.wall())
    try {
      await keys.put(NAMESPACE, id, JSON.stringify(token), token.expiresAt * 1000)
    } catch (error) {
      this.#log.warn(`the last use of a token could not be stored: ${errorLine(error)}`)
    }
  }
}

/** Whether the node is configured to connect to other nodes. */
function expectsNeighbours({ autoDiscovery, connect, fabricHubs, peers }: Settings): boolean {
  const { backends, enabled } = autoDiscovery
  return (
    peers.length > 0 ||
    connect !== null ||
    fabricHubs.length > 0 ||
    (enabled && backends.length > 0)
  )
}
