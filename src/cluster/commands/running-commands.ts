/** Runs the followed requests of clients and of the node's own application. */
import type { LogScope } from '../../core/base/index.ts'
import type { Wait } from '../../core/rpc/index.ts'
import {
  cancelFrame,
  decodeFollow,
  encodeParts,
  encodeRpcError,
  type FollowRequest,
  type Frame,
  RPC_CODES,
  takenFrame,
  type WaitRequest,
} from '../../core/wire/index.ts'
import type { ClientFrame, FabricHost, FabricPart, System, SystemHost } from '../contract/index.ts'
import { createAsking } from './asking.ts'
import { explainRequest } from './explain.ts'
import { FollowedRequest, type Follower } from './followed-request.ts'
import { waitForCache, waitForQueue } from './function-waits.ts'
import { createNodeCommands, type NodeCommands } from './node-commands.ts'
import { progressTopic, RequestTopics } from './request-topics.ts'
import { waitForRequest, waitForTopic } from './topic-waits.ts'

export class RunningCommands implements System<NodeCommands> {
  readonly #host: SystemHost
  readonly #log: LogScope
  /** The fabric, or undefined before the node has started. */
  #fabric: FabricHost | undefined
  /** The followed requests, keyed by connection and frame id. */
  readonly #followed = new Map<string, FollowedRequest>()
  /** The total number of waits of all followed requests. */
  #waiting = 0
  readonly #counts = {
    /** The number of requests that ended while they were still waiting. */
    unmet: 0,
    /** The number of partial results sent to clients. */
    parts: 0,
  }

  readonly api: NodeCommands

  readonly roles = {
    'rpc-follow': (frame: Frame, client: ClientFrame) => this.#followClient(frame, client),
    'rpc-taken': (frame: Frame, client: ClientFrame) => {
      const { taken, u } = takenFrame.parse(frame)
      this.#ofClient(client, u)?.flow.taken(taken)
    },
    'rpc-cancel': (frame: Frame, client: ClientFrame) => {
      const { u } = cancelFrame.parse(frame)
      this.#ofClient(client, u)?.cancel('the caller is no longer waiting')
    },
  }

  constructor(host: SystemHost) {
    const { env, settings } = host
    this.#host = host
    this.#log = env.log.scope('core.topic_dependency')
    this.api = createNodeCommands(env.random, settings.clusterId, this.#log, (...args) =>
      this.#follow(...args),
    )
  }

  join(fabric: FabricHost): FabricPart {
    this.#fabric = fabric
    const deps = {
      followed: () => this.#followed.values(),
      running: () => fabric.requests.requests(),
    }
    return { explanations: { request: (name) => explainRequest(deps, name) } }
  }

  snapshot() {
    return {
      followed: this.#followed.size,
      /** The number of waits that are not yet satisfied. */
      waits: [...this.#followed.values()].reduce((sum, one) => sum + one.waits, 0),
      ...this.#counts,
    }
  }

  /**
   * Returns the fabric.
   * @throws {Error} If the node has not started.
   */
  #joined(): FabricHost {
    if (this.#fabric === undefined)
      throw new Error('the node has not started, so it cannot stream calls yet')
    return this.#fabric
  }

  #ofClient({ caller }: ClientFrame, u: string): FollowedRequest | undefined {
    return this.#followed.get(keyOf(caller.connectionId, u))
  }

  #followClient(frame: Frame, client: ClientFrame): void {
    const asked = decodeFollow(frame, client.text)
    const { u } = asked.request
    if (this.#waiting + asked.waits.length > WAITS_MAX) {
      const details = `OverloadedError: commands wait for ${this.#waiting} things here already; retry after 1 s`
      client.answer(
        encodeRpcError(u, { code: RPC_CODES.overloaded, message: 'overloaded', details }),
      )
      return
    }
    const { clientMessageBytesMax: bytesMax } = this.#host.settings
    this.#follow(asked, {
      source: client.source,
      charactersMax: Math.floor(bytesMax / CHARACTER_BYTES_MAX) - ENVELOPE_CHARACTERS,
      reported: (parts, progress) => {
        this.#counts.parts += parts.length
        client.answer(encodeParts(u, parts, progress))
      },
      answered: (text) => client.answer(text),
    })
  }

  #follow(asked: FollowRequest, follower: Follower): FollowedRequest {
    const { env, visibility } = this.#host
    const { id, request } = asked
    const { caller } = follower.source
    // The caller needs permission to publish on the progress topic, because other requests trust
    // its messages as this request's result.
    if (id !== null) visibility.rights?.demandPublish(caller, progressTopic(id))
    const key = keyOf(caller.connectionId, request.u)
    const waits = new Map(
      asked.waits.map((one) => [
        one.name,
        this.#logged(this.#waitFor(one, request.u, follower), request.u),
      ]),
    )
    const { requests } = this.#joined()
    let hasEnded = false
    this.#waiting += waits.size
    const deps = {
      env,
      requests,
      waits,
      topics: id === null ? undefined : new RequestTopics(this.#host, id),
      onEnd: (unmet: number) => {
        hasEnded = true
        if (unmet > 0) this.#counts.unmet++
        this.#waiting -= waits.size
        this.#followed.delete(key)
      },
    }
    const followed = new FollowedRequest(deps, asked, follower)
    if (!hasEnded) this.#followed.set(key, followed)
    return followed
  }

  /**
   * Creates the wait that a command asked for.
   * @throws {RpcError} With code 403, if the caller may not subscribe to the topic.
   */
  #waitFor(asked: WaitRequest, requestId: string, { source }: Follower): Wait {
    const { env, exchange, visibility } = this.#host
    const { caller } = source
    if (asked.kind === 'topic' || asked.kind === 'request') {
      const isTopic = asked.kind === 'topic'
      const pattern = isTopic ? asked.subject : progressTopic(asked.subject)
      visibility.rights?.demandSubscribe(caller, [{ pattern, exact: false }])
      return (isTopic ? waitForTopic : waitForRequest)({ env, exchange }, asked)
    }
    const asking = createAsking(this.#joined().requests, caller, () => env.random.ulid())
    return asked.kind === 'queue'
      ? waitForQueue(asking, env.timers, asked, requestId)
      : waitForCache(asking, asked)
  }

  /** Wraps a wait so that its start and its completion appear in the debug log. */
  #logged(wait: Wait, requestId: string): Wait {
    const log = this.#log
    const { clock } = this.#host.env
    if (!log.debugOn) return wait
    return {
      ...wait,
      begin() {
        const beganMs = clock.monotonic()
        log.debug(`${wait.command} of request ${requestId} waits for ${wait.what}`)
        return wait.begin().then((value) => {
          const tookMs = Math.round(clock.monotonic() - beganMs)
          log.debug(`${wait.command} of request ${requestId} has ${wait.what} after ${tookMs} ms`)
          return value
        })
      },
    }
  }
}

/**
 * The number of waits is limited because each may be a subscription, which is announced to other
 * nodes.
 */
const WAITS_MAX = 10_000
const CHARACTER_BYTES_MAX = 3
const ENVELOPE_CHARACTERS = 4096

function keyOf(connectionId: string, u: string): string {
  return `${connectionId} ${u}`
}
