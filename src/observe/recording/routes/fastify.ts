/**
 * Learns the patterns and errors of routes from the tracing channel of Fastify, which also works if
 * Fastify is part of a bundle.
 *
 * While that channel has a subscriber, Fastify gives a reply the status of its error before the
 * application's error handler runs (fastify/fastify, pull request 6412). A redirect or a plain
 * answer of that handler would keep the status, so it is undone here.
 */

import {
  type ChannelListener,
  subscribe,
  tracingChannel,
  unsubscribe,
} from 'node:diagnostics_channel'
import type { Patch } from '../../../core/base/index.ts'
import { listenTo } from '../listen-to.ts'
import type { ServedRequests } from './served-request.ts'

interface Reply {
  readonly raw: { statusCode: number }
}

interface FastifyEvent {
  readonly request: { readonly raw: unknown }
  readonly reply: Reply
  readonly route: { readonly url?: unknown }
  readonly error?: unknown
}

/** What the listeners keep on an event. */
interface WatchedEvent extends FastifyEvent {
  [ERROR]?: unknown
  [UNDO]?: (() => void) | undefined
}

type Subscription = readonly [channel: string, listener: ChannelListener]

const CHANNEL = 'fastify.request.handler'
const ERROR = Symbol('error')
const UNDO = Symbol('undo')
/** This member of a reply says whether the application has chosen a status. */
const HAS_STATUS = 'fastify.reply.hasStatusCode'

export function watchFastify(patch: Patch, requests: ServedRequests): void {
  /** Fastify assigns the error just before it sets the status, and publishes it just after. */
  const errorMember: PropertyDescriptor & ThisType<WatchedEvent> = {
    configurable: true,
    get(): unknown {
      return this[ERROR]
    },
    set(error: unknown): void {
      this[ERROR] = error
      Object.defineProperty(this, 'error', { enumerable: true })
      // Beside another subscriber, the application also gets the early status without a node.
      this[UNDO] = hasOtherSubscribers(listeners) ? undefined : statusRestorer(this.reply)
    },
  }
  const listeners = Object.entries({
    [`tracing:${CHANNEL}:start`]: (event: WatchedEvent) => {
      Object.defineProperty(event, 'error', errorMember)
      const { url } = event.route
      if (typeof url === 'string') requests.get(event.request.raw)?.matched(url)
    },
    [`tracing:${CHANNEL}:error`]: (event: WatchedEvent) => {
      event[UNDO]?.()
      const served = requests.get(event.request.raw)
      if (served !== undefined) served.error = event.error
    },
  }).map(([name, listener]): Subscription => [name, listenTo(patch, name, listener)])
}

function statusRestorer(reply: Reply): () => void {
  const { statusCode } = reply.raw
  const flagOf = (): symbol | undefined =>
    Object.getOwnPropertySymbols(reply).find(({ description }) => description === HAS_STATUS)
  const earlier = flagOf()
  const hasStatus = earlier !== undefined && Reflect.get(reply, earlier) === true
  return () => {
    reply.raw.statusCode = statusCode
    const flag = flagOf()
    if (flag !== undefined) Reflect.set(reply, flag, hasStatus)
  }
}

/** Node.js does not count the subscribers of a channel, so ours leave it for a moment. */
function hasOtherSubscribers(ours: readonly Subscription[]): boolean {
  const subscribed = ours.filter(([name, listener]) => unsubscribe(name, listener))
  const { hasSubscribers } = tracingChannel(CHANNEL)
  for (const [name, listener] of subscribed) subscribe(name, listener)
  return hasSubscribers
}
