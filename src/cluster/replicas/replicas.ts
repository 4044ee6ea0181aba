/**
 * Keeps this node's entry in the registry of replicas, reads the entries of the others, and hands
 * their addresses to the dialler.
 */
import { type Cancel, isSameNodeUrl, type LogScope } from '../../core/base/index.ts'
import type { PolledStorage, RegisteredReplica } from '../../core/storage/index.ts'
import type { AccessOptions, Network } from '../../core/transport/index.ts'
import { errorLine, InvalidOptionError } from '../../core/wire/index.ts'
import type { FabricHost, FabricPart, SystemHost } from '../contract/index.ts'
import { Challenge } from './challenge.ts'
import type { UnreachedReplica } from './doctor.ts'
import { EndedReplicas } from './ended-replicas.ts'
import { type Registry, ReplicaNetwork } from './replica-network.ts'

const POLL_MS = 2_000
/** The least time between two reads, which limits the load that unknown callers can cause. */
const READ_GAP_MS = 50
/** A replica that was killed looks alive for a while, and a new one needs time to link. */
const UNREACHED_SECONDS = 20
const UNREACHED_MAX = 20
/** The id of a consumer has 26 characters, of which the replica's id takes 16. */
const CONSUMER_DIGITS = 10

export class Replicas implements Registry {
  readonly ended: EndedReplicas
  readonly #host: SystemHost
  readonly #log: LogScope
  readonly #challenge: Challenge
  #fabric: FabricHost | undefined
  /** Empty until the node listens. */
  #urls: readonly string[] = []
  #isRegistered = false
  /** All replicas, or undefined if the last read has failed or has not found this one alive. */
  #all: readonly RegisteredReplica[] | undefined
  /** The other replicas, as of the last read. They stay known while the database is down. */
  #others: readonly RegisteredReplica[] = []
  #sought = ''
  /** Since when each live replica has been out of reach, by its id, in Unix seconds. */
  #apartSince = new Map<string, number>()
  #lastRead: Promise<unknown> = Promise.resolve()
  #nextRead: Promise<void> | undefined
  #consumers = 0
  #cancelPoll: Cancel | undefined
  #isStopped = false

  constructor(host: SystemHost) {
    const { env, settings } = host
    this.#host = host
    this.#log = env.log.scope('fabric.auto_discovery')
    this.#challenge = new Challenge(env, settings.clusterId)
    this.ended = new EndedReplicas(this.#challenge.id, settings, this.#log)
  }

  /** Returns an id by which the database knows that a consumer dies with this process. */
  consumerId(): string {
    return this.#challenge.id + String(++this.#consumers).padStart(CONSUMER_DIGITS, '0')
  }

  /** Returns a network on which replicas prove themselves, and remote clients need a credential. */
  guard(network: Network, onRefused: NonNullable<AccessOptions['onRefused']>): Network {
    const { settings } = this.#host
    const challenge = this.#challenge
    return new ReplicaNetwork({ network, settings, registry: this, challenge, onRefused })
  }

  async find(
    isMeant: (replica: RegisteredReplica) => boolean,
  ): Promise<RegisteredReplica | undefined> {
    if (!this.#others.some(isMeant)) await this.#refresh()
    return this.#others.find(isMeant)
  }

  /** Rejects with `StorageError` if the database cannot be used. */
  async register(): Promise<void> {
    const { settings, work } = this.#host
    const { id, publicKey } = this.#challenge
    const own = { id, publicKey, name: settings.name, isMeasured: work !== undefined }
    const wasKnown = await this.#storage().replicas.register({ ...own, urls: this.#urls })
    if (this.#isRegistered && !wasKnown) this.ended.wasForgotten()
    this.#isRegistered = true
  }

  join(fabric: FabricHost): FabricPart {
    this.#fabric = fabric
    return {}
  }

  async start(): Promise<void> {
    const { nodeId, settings } = this.#host
    const { replicas, watches } = this.#storage()
    this.#urls = [nodeId(), ...settings.advertisedUrls]
    const changes = replicas.differsFrom(() => this.#all)
    this.#cancelPoll = watches.add(POLL_MS, changes, (isDue) =>
      isDue || this.#all === undefined ? this.#refresh() : this.#review(this.#all),
    )
    await this.#refresh()
  }

  stop(): void {
    this.#isStopped = true
    this.#cancelPoll?.()
  }

  /** Returns the replicas that have been alive in the database, and out of reach, for a while. */
  unreached(): UnreachedReplica[] {
    const now = this.#host.env.clock.wall()
    const apart = this.#others.flatMap((replica) => {
      const since = this.#apartSince.get(replica.id) ?? now
      return now - since < UNREACHED_SECONDS ? [] : [{ url: addressOf(replica), since }]
    })
    const dials = apart.length === 0 ? [] : (this.#fabric?.dialing.explain() ?? [])
    return apart.slice(0, UNREACHED_MAX).map(({ since, url }) => {
      if (this.#isOwn(url)) return { url, since, reason: 'is the address of another replica too' }
      const detail = dials.find(({ dial_url }) => dial_url === url)?.detail
      return { url, since, reason: `has no link${detail ? `: ${detail}` : ''}` }
    })
  }

  /** Resolves after a read that began after this call. Never rejects. */
  #refresh(): Promise<void> {
    this.#nextRead ??= this.#lastRead.then(() => {
      this.#nextRead = undefined
      const read = this.#read()
      const { timers } = this.#host.env
      this.#lastRead = read.then(
        () => new Promise<void>((resolve) => void timers.after(READ_GAP_MS, resolve)),
      )
      return read
    })
    return this.#nextRead
  }

  async #read(): Promise<void> {
    if (this.#isStopped) return
    const { id } = this.#challenge
    try {
      const table = this.#storage().replicas
      let all = await table.list()
      const own = all.find((replica) => replica.id === id)
      // A replica that was frozen, or cut off from the database, has been declared dead.
      if (own === undefined || own.hasEnded || own.urls.length < this.#urls.length) {
        await this.register()
        all = await table.list()
      }
      if (this.#isStopped) return
      this.#all = all.some((one) => one.id === id && !one.hasEnded) ? all : undefined
      this.#others = all.filter((replica) => replica.id !== id)
      if (this.#urls.length > 0) this.#review(all)
    } catch (error) {
      this.#all = undefined
      // The doctor reports the outage, and nothing is known about the other replicas meanwhile.
      this.#apartSince.clear()
      if (this.#log.debugOn) this.#log.debug(`the replicas were not read: ${errorLine(error)}`)
    }
  }

  /** Links come and go, and clearing up can fail, so this is repeated for an unchanged list too. */
  #review(all: readonly RegisteredReplica[]): void {
    this.#follow(this.#others.filter(({ isLive, urls }) => isLive && urls.length > 0))
    void this.ended.settle(this.#storage(), all)
  }

  #follow(live: readonly RegisteredReplica[]): void {
    const { dialing, links, membership } = this.#fabric as FabricHost
    const now = this.#host.env.clock.wall()
    // In a large cluster, not every pair of nodes is linked.
    const isReached = (nodeId: string): boolean =>
      !this.#isOwn(nodeId) && (links.isConnected(nodeId) || membership.stateOf(nodeId) === 'alive')
    const apart = live.filter(({ urls: [nodeId = ''] }) => !isReached(nodeId))
    this.#apartSince = new Map(apart.map(({ id }) => [id, this.#apartSince.get(id) ?? now]))
    const urls = live.map(addressOf).filter((url) => !this.#isOwn(url))
    if (urls.join() === this.#sought) return
    this.#sought = urls.join()
    dialing.seek(urls, 'database')
    if (this.#log.debugOn) this.#log.debug(`replicas found urls=${this.#sought}`)
  }

  #isOwn(url: string): boolean {
    return this.#urls.some((own) => isSameNodeUrl(own, url))
  }

  #storage(): PolledStorage {
    const storage = this.#host.storage()
    if (storage !== undefined && 'replicas' in storage) return storage as PolledStorage
    throw new InvalidOptionError('databaseUrl needs a real database, and this node is simulated')
  }
}

/** Returns the URL to dial. The challenge needs a WebSocket, because it begins in a header. */
function addressOf({ urls: [nodeId = '', ...advertised] }: RegisteredReplica): string {
  return advertised.find((url) => /^wss?:/i.test(url)) ?? nodeId
}
