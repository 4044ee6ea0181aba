/**
 * Signed tokens at this node: it checks them by its keys and the list of revoked ones, signs new
 * ones, and knows when each was used here last.
 *
 * A node that has just started has missed what was revoked meanwhile. Before it accepts its first
 * token, it waits for a neighbour to tell, as long as it can expect one.
 */
import type { Cancel, LogScope } from '../../base/index.ts'
import type { Settings } from '../../settings/index.ts'
import { intactEntries, type KeyValueStore, type Promised } from '../../storage/index.ts'
import type { FabricHost, FabricPart, SystemHost } from '../../systems/contract/index.ts'
import { errorLine, type ManagementRole, REVOKER_MAX, type RevokedToken } from '../../wire/index.ts'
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
  /** Whose it is. */
  readonly name: string
  readonly role: ManagementRole
  readonly days: number
  /** Who creates it. */
  readonly by: string
}

/** A token that was created or used here. */
export interface KnownToken extends SignedToken {
  /** Null: not created at this node. */
  readonly createdBy: string | null
  /** Unix seconds; null: never at this node. */
  readonly usedAt: number | null
}

const DAY_SECONDS = 86_400
/** Longest wait for the first neighbour. */
const INFORMED_MS = 3_000
const KNOWN_MAX = 10_000
const NAMESPACE = 'tokens.known'
/** The last use is stored no more often. */
const STORED_SECONDS = 600

export class NodeTokens {
  readonly #host: SystemHost
  readonly #log: LogScope
  readonly #revocations: Revocations
  readonly #known = new Map<string, KnownToken>()
  /** When the last use of each was stored. */
  readonly #storedAt = new Map<string, number>()
  readonly #observers = new Set<() => void>()
  /** Undefined: the settings name none. */
  #keys: TokenKeys | undefined
  #exchange: RevocationExchange | undefined
  /** Undefined: nothing is awaited any more. */
  #informed: Promise<void> | undefined

  constructor(host: SystemHost) {
    const { clock, log } = host.env
    this.#host = host
    this.#log = log.scope('core.transport')
    this.#revocations = new Revocations(clock, this.#log)
  }

  /** Whether signed tokens are accepted here. */
  get areAccepted(): boolean {
    return this.#host.settings.tokenKeyFiles.length > 0
  }

  /** Revoked ones, those of other nodes included. */
  get revoked(): readonly RevokedToken[] {
    return this.#revocations.all
  }

  /** Created or used here. */
  get known(): readonly KnownToken[] {
    return [...this.#known.values()]
  }

  /** Whose token it is. Undefined: none of the keys here has signed it. */
  async read(text: string): Promise<SignedToken | TokenRefusal | undefined> {
    const token = await this.#keys?.read(text, this.#host.env.clock.wall())
    if (token === undefined || 'refusal' in token) return token
    if (this.#informed !== undefined) await this.#informed
    const refusal = this.refusalOf(token)
    if (refusal !== undefined) return { refusal }
    this.#used(token)
    return token
  }

  /** Why a token that was accepted is not any more; undefined: it is. */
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

  /** @throws AccessSettingsError where no key here can sign, and for what no token can have */
  async create(wanted: NewToken): Promise<{ text: string; token: SignedToken }> {
    const { text, token } = await this.#sign(wanted)
    this.#remember({ ...token, createdBy: wanted.by, usedAt: null })
    await this.#store(token.id)
    return { text, token }
  }

  /**
   * Creates none.
   * @throws AccessSettingsError as {@link create} does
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
   * From now on nobody accepts it.
   * @returns false: nobody did before
   * @throws Error (by way of the promise) where no more revoked tokens can be remembered
   */
  async revoke(id: string, by: string): Promise<boolean> {
    const at = this.#host.env.clock.wall()
    const { expiresAt = at + TOKEN_DAYS_MAX * DAY_SECONDS, name = '' } = this.#known.get(id) ?? {}
    // Other nodes refuse a list with a longer name.
    const revoked = { id, name, by: by.slice(0, REVOKER_MAX), at, expires_at: expiresAt }
    const { added, stored } = this.#revocations.add([revoked])
    if (added.length === 0 && this.refusalOf({ id, name, expiresAt }) === undefined)
      throw new Error(REVOCATIONS_FULL)
    this.#exchange?.spread(added)
    this.#tell(added)
    await stored
    return added.length > 0
  }

  /** Calls back when tokens were revoked, here or elsewhere. */
  observe(observer: () => void): Cancel {
    this.#observers.add(observer)
    return () => this.#observers.delete(observer)
  }

  /** @throws AccessSettingsError (by way of the promise) for a key that can not be used */
  restore(): Promise<void> | undefined {
    const stored = this.#host.storage()?.keys
    return this.areAccepted || stored !== undefined ? this.#restore(stored) : undefined
  }

  async #restore(stored: Promised<KeyValueStore> | undefined): Promise<void> {
    const { env, settings } = this.#host
    if (this.areAccepted)
      this.#keys = await TokenKeys.load(settings.tokenKeyFiles, settings.tokenAudience)
    if (stored === undefined) return
    await this.#revocations.restore(stored)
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
        this.#tell(added)
        return added
      },
    })
    this.#exchange = exchange
    if (this.areAccepted && expectsNeighbours(settings)) this.#awaitNeighbour(exchange)
    return {
      frames: { 'fabric-tokens': (from, { payload }) => exchange.receiveFrame(from, payload) },
      linked: (nodeId, isUp) => exchange.linked(nodeId, isUp),
    }
  }

  stop(): void {
    this.#exchange?.stop()
  }

  #awaitNeighbour({ informed }: RevocationExchange): void {
    const { promise, resolve } = Promise.withResolvers<void>()
    const cancel = this.#host.env.timers.after(INFORMED_MS, resolve)
    void informed.then(resolve)
    this.#informed = promise.then(() => {
      cancel()
      this.#informed = undefined
    })
  }

  #tell(revoked: readonly RevokedToken[]): void {
    const [first] = revoked
    // Several at once are what a neighbour knew before it was linked.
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

  /** The one that was used or created last is at the end. */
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

  async #store(id: string): Promise<void> {
    const token = this.#known.get(id)
    const keys = this.#host.storage()?.keys
    if (token === undefined || keys === undefined) return
    this.#storedAt.set(id, this.#host.env.clock.wall())
    try {
      await keys.put(NAMESPACE, id, JSON.stringify(token), token.expiresAt * 1000)
    } catch (error) {
      this.#log.warn(`the last use of a token could not be stored: ${errorLine(error)}`)
    }
  }
}

/** Whether the node links to others by itself. */
function expectsNeighbours({ autoDiscovery, connect, fabricHubs, peers }: Settings): boolean {
  const { backends, enabled } = autoDiscovery
  return (
    peers.length > 0 ||
    connect !== null ||
    fabricHubs.length > 0 ||
    (enabled && backends.length > 0)
  )
}
